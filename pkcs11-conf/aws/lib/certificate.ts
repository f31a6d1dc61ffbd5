/** Reads the site's certificate chain. It is public, so it can be part of the task definition. */

// The app compiles without the type declarations of Node.js.
declare function require(name: 'fs'): { readFileSync(path: string, encoding: 'utf8'): string };
declare function require(name: 'crypto'): { X509Certificate: new (pem: string) => { toString(): string } };

const BEGIN = '-----BEGIN CERTIFICATE-----';
/** Half of the 64 KiB that ECS allows for a task definition. */
const MAX_LENGTH = 32768;

/** Returns the file's certificates as PEM text, and nothing else of it. Throws an error that names the fix. */
export function readChain(path: string): string {
    const failure = (reason: string) => new Error(`certificateFile ${JSON.stringify(path)} ${reason}.`);
    let text: string;
    try {
        text = require('fs').readFileSync(path, 'utf8');
    } catch (error) {
        const code = (error as { code?: string }).code;
        throw failure(`cannot be read (${code}). Relative paths are resolved from the directory of app_config.json`);
    }
    if (text.includes('PRIVATE KEY-----')) {
        throw failure('contains a private key. Keep only certificates in it; the key belongs in AWS KMS');
    }
    const blocks = text.split(BEGIN).slice(1);
    if (blocks.length === 0) {
        throw failure(`contains no ${BEGIN}. Save the certificate as PEM text in UTF-8`);
    }
    const { X509Certificate } = require('crypto');
    const certificates = blocks.map((block, index) => {
        try {
            return new X509Certificate((BEGIN + block).replace(/\s*[\r\n]\s*/g, '\n')).toString();
        } catch {
            throw failure(`has an invalid certificate at position ${index + 1}. Get the file from your CA again`);
        }
    });
    const chain = certificates.join('');
    if (chain.length > MAX_LENGTH) {
        throw failure("is too large for a task definition. Keep only the site's and the intermediate certificates");
    }
    return chain;
}
