import { App } from 'aws-cdk-lib';

import file from '../app_config.json';
import { BuildStack } from '../lib/build_stack';
import { PipelineStack } from '../lib/pipeline_stack';
import { ServiceStack } from '../lib/service_stack';
import { faults, Settings } from '../lib/settings';

declare const process: { exitCode: number };

/** The name of everything that a command of AWS's or the pipeline refers to. */
const NAME = 'cloudhsm-tls-offload';

function main(): void {
    // Without a type, so that `faults` tells of a mistake, not the compiler.
    const content: unknown = file;
    const mistakes = faults(content);
    if (mistakes.length > 0) {
        console.error(['app_config.json is invalid:', ...mistakes].join('\n  '));
        process.exitCode = 1;
        return;
    }
    const settings = content as Settings;
    const app = new App();
    const env = { account: settings.applicationAccount, region: settings.applicationRegion };
    const build = new BuildStack(app, 'TlsOffloadContainerBuildStack', { env, name: NAME });
    const { service } = new ServiceStack(app, 'TlsOffloadEcsServiceStack', {
        env,
        name: NAME,
        settings,
        images: build.images,
    });
    new PipelineStack(app, 'TlsOffloadPipelineStack', { env, name: NAME, build, service });
    app.synth();
}

main();
