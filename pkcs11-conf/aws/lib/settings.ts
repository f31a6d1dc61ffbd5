/** What app_config.json says, and sentences about what is wrong with it. */

import { readChain } from './certificate';

export interface Network {
    readonly vpcId: string;
    readonly publicSubnets: string[];
    readonly privateSubnets: string[];
    /** Without them the private subnets need a NAT gateway: the layers of images come from S3. */
    readonly privateRouteTables?: string[];
    /** `none`: the private subnets reach AWS already. */
    readonly endpoints?: 'new' | 'none';
}

export interface SecretArns {
    readonly cloudHsmPin: string;
    readonly fakePem: string;
    readonly serverCert: string;
    /** Without it the system's authorities are trusted. */
    readonly clusterCert?: string;
}

export interface Kms {
    readonly endpoint: string;
    /** Without it the KMS must let the tasks in by itself. */
    readonly securityGroup?: string;
}

interface CommonSettings {
    readonly applicationAccount: string;
    readonly applicationRegion: string;
    readonly networkConfig: Network;
}

/** The key is in AWS KMS. The task role grants access to it, so there is no secret. */
export interface AwsKmsSettings extends CommonSettings {
    readonly kms: { readonly keyArn: string };
    readonly certificateFile: string;
}

/** The key is in kmsd or Fortanix DSM. */
export interface EndpointSettings extends CommonSettings {
    readonly secrets: SecretArns;
    readonly kms: Kms;
}

export type Settings = AwsKmsSettings | EndpointSettings;

export function usesAwsKms(settings: Settings): settings is AwsKmsSettings {
    return 'keyArn' in settings.kms;
}

interface Rule {
    readonly pattern: RegExp;
    readonly meaning: string;
    readonly isList?: true;
    readonly isOptional?: true;
    /** A wrong value may be a secret. */
    readonly isHidden?: true;
}

type Rules = { readonly [key: string]: Rule | Rules };

function id(prefix: string, what: string): Rule {
    return {
        pattern: new RegExp(`^${prefix}-([0-9a-f]{8}|[0-9a-f]{17})$`),
        meaning: `the ID of ${what} (${prefix}-…)`,
    };
}

function secret(content: string): Rule {
    return {
        pattern: /^arn:[\w-]+:secretsmanager:[\w-]+:\d{12}:secret:[\w/+=.@-]+-\w{6}$/,
        meaning: `the complete ARN of the secret with ${content} (the ARN ends in a hyphen and six characters)`,
        isHidden: true,
    };
}

const ENDPOINT = /^https:\/\/(?:[\w.-]+|\[[0-9A-Fa-f:.]+\])(?::(\d{1,5}))?(?:\/\S*)?$/;
const AWS_KMS_ENDPOINT = /^https:\/\/([\w-]+\.)?kms(-fips)?\.[\w.-]+\.(amazonaws\.com|api\.aws)\b/;
const KEY_ARN =
    /^arn:aws[a-z-]*:kms:([a-z\d-]+):\d{12}:key\/(?:[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|mrk-[\da-f]{32})$/;

const COMMON_RULES: Rules = {
    applicationAccount: { pattern: /^\d{12}$/, meaning: 'the 12-digit AWS account ID, in quotation marks' },
    applicationRegion: { pattern: /^[a-z]{2}(-[a-z]+)+-\d$/, meaning: 'an AWS region, such as us-east-1' },
    networkConfig: {
        vpcId: id('vpc', 'the VPC'),
        publicSubnets: { ...id('subnet', 'a public subnet'), isList: true },
        privateSubnets: { ...id('subnet', 'a private subnet'), isList: true },
        privateRouteTables: { ...id('rtb', 'a route table of the private subnets'), isList: true, isOptional: true },
        endpoints: { pattern: /^(new|none)$/, meaning: '"new" or "none"', isOptional: true },
    },
};

const AWS_KMS_RULES: Rules = {
    ...COMMON_RULES,
    kms: {
        keyArn: {
            pattern: KEY_ARN,
            meaning:
                'the ARN of a key (arn:aws:kms:REGION:ACCOUNT:key/ID). A policy cannot name a key by its alias; ' +
                '"aws kms describe-key --key-id alias/NAME" prints the ARN',
        },
    },
    certificateFile: {
        pattern: /^[^\r\n]+$/,
        meaning: "the path of the PEM file with the site's certificate",
        isHidden: true,
    },
};

const ENDPOINT_RULES: Rules = {
    ...COMMON_RULES,
    secrets: {
        cloudHsmPin: secret('the API key'),
        fakePem: secret('the key reference'),
        serverCert: secret('the certificate'),
        clusterCert: { ...secret("the KMS's CA certificate"), isOptional: true },
    },
    kms: {
        endpoint: {
            pattern: ENDPOINT,
            meaning: 'the URL of the KMS (https://host[:port]). For AWS KMS, set kms.keyArn instead',
        },
        securityGroup: { ...id('sg', "the KMS's security group"), isOptional: true },
    },
};

/** The errors for settings that belong to another kind of KMS. */
const MISPLACED = new Map([
    ['cloudhsm', 'cloudhsm is not supported: these stacks use a KMS. Replace it with kms.keyArn or kms.endpoint.'],
    ['kms.endpoint', 'kms.keyArn and kms.endpoint are mutually exclusive. For AWS KMS, keep only keyArn.'],
    ['kms.securityGroup', 'kms.securityGroup cannot be used with kms.keyArn. Remove it.'],
    ['secrets', 'secrets cannot be used with kms.keyArn. Remove it, and set certificateFile instead.'],
    ['certificateFile', 'certificateFile needs kms.keyArn. With kms.endpoint, use secrets.serverCert.'],
]);

function isRule(rule: Rule | Rules): rule is Rule {
    return rule.pattern instanceof RegExp;
}

function isTable(value: unknown): value is Record<string, unknown> {
    return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function faultsOfValue(rule: Rule, value: unknown, place: string): string[] {
    if (value === undefined) {
        return rule.isOptional ? [] : [`${place} is missing. Specify ${rule.meaning}.`];
    }
    if (rule.isList && (!Array.isArray(value) || value.length === 0)) {
        return [`${place} must be a list with at least one entry. Each entry must be ${rule.meaning}.`];
    }
    const values: unknown[] = rule.isList ? (value as unknown[]) : [value];
    return values
        .filter((one) => typeof one !== 'string' || !rule.pattern.test(one))
        .map((one) => (rule.isHidden ? '' : `has the value ${JSON.stringify(one)}, but `))
        .map((shown) => `${place} ${shown}must be ${rule.meaning}.`);
}

function faultsOfTable(rules: Rules, table: unknown, place: string): string[] {
    if (!isTable(table)) {
        return [`${place || 'The file'} must be an object with the keys ${Object.keys(rules).join(', ')}.`];
    }
    const prefix = place && `${place}.`;
    const unknown = Object.keys(table)
        .filter((key) => !Object.prototype.hasOwnProperty.call(rules, key))
        .map((key) => prefix + key)
        .map((name) => MISPLACED.get(name) ?? `${name} is unknown. Valid keys: ${Object.keys(rules).join(', ')}.`);
    const known = Object.entries(rules).flatMap(([key, rule]) =>
        isRule(rule)
            ? faultsOfValue(rule, table[key], prefix + key)
            : faultsOfTable(rule, table[key], prefix + key)
    );
    return [...unknown, ...known];
}

function faultsOfAwsKms({ applicationRegion, kms, certificateFile }: AwsKmsSettings): string[] {
    const found = [];
    const region = KEY_ARN.exec(kms.keyArn)?.[1];
    if (region !== applicationRegion) {
        found.push(
            `kms.keyArn is in ${region}, but applicationRegion is ${applicationRegion}. ` +
                "Use a key, or a replica of a multi-Region key, in the application's region."
        );
    }
    try {
        readChain(certificateFile);
    } catch (error) {
        found.push((error as Error).message);
    }
    return found;
}

function faultsOfEndpoint({ kms }: EndpointSettings): string[] {
    const found = [];
    if (AWS_KMS_ENDPOINT.test(kms.endpoint)) {
        found.push('kms.endpoint points to AWS KMS. Replace it with kms.keyArn.');
    }
    if (portOf(kms) < 1 || portOf(kms) > 65535) {
        found.push(`kms.endpoint has port ${portOf(kms)}, but valid ports range from 1 to 65535.`);
    }
    if (/^https:\/\/(localhost|127\.[\d.]+|\[::1\])([:/]|$)/.test(kms.endpoint)) {
        found.push('kms.endpoint is a loopback address. Use the address at which the tasks reach the KMS.');
    }
    return found;
}

/** Mistakes in values that have the right form. */
function faultsOfMeaning(settings: Settings): string[] {
    const { publicSubnets, privateSubnets } = settings.networkConfig;
    const repeated = [...publicSubnets, ...privateSubnets]
        .filter((subnet, index, all) => all.indexOf(subnet) < index)
        .map((subnet) => `networkConfig lists ${subnet} twice. Each subnet is either public or private.`);
    return [...repeated, ...(usesAwsKms(settings) ? faultsOfAwsKms(settings) : faultsOfEndpoint(settings))];
}

/** One sentence for each mistake; none when the content can be used as `Settings`. */
export function faults(content: unknown): string[] {
    const file = isTable(content) ? content : {};
    const kms = isTable(file.kms) ? file.kms : {};
    const hasEndpoint = !('keyArn' in kms) && ('endpoint' in kms || 'secrets' in file);
    const found = faultsOfTable(hasEndpoint ? ENDPOINT_RULES : AWS_KMS_RULES, content, '');
    return found.length > 0 ? found : faultsOfMeaning(content as Settings);
}

/** The port on which the tasks reach the KMS. */
export function portOf(kms: Kms): number {
    return Number(ENDPOINT.exec(kms.endpoint)?.[1] ?? 443);
}
