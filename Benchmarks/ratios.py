"""The rows that compare two subjects."""

import statistics
from collections.abc import Sequence
from dataclasses import dataclass, replace

from cold_start import ColdCurl, ColdKMS, ColdSoftHSM
from ml_dsa import KmsdSignsMLDSA, MLDSASpeed
from nginx import NEWER_ROOT
from signatures import (
    DefaultSigns,
    KmsdSigns,
    LibcurlSigns,
    ModuleSigns,
    OpenBaoSigns,
    OpenSSLSpeed,
    RemoteSoftHSMSigns,
)
from sites import P256, P384, RSA3072
from table import Result, Target, at_least, at_most, margin, number
from testbed import Subject
from tls_servers import HTTP3, HAProxyKeyFile, HAProxyService, KeyFile, KeyInKMS, KMSUnderNginx, LoneHandshake, SoftHSM
from turns import Sample


@dataclass(frozen=True)
class Ratio:
    title: str
    subject: Subject
    baseline: Subject
    target: Target | None = None
    # Compares the CPU time of an operation instead of the rate.
    cpu: bool = False

    @property
    def pair(self) -> tuple[Subject, Subject]:
        return self.subject, self.baseline

    def result(self, rounds: Sequence[Sequence[Sample]]) -> Result:
        """Each round has a sample of the subject and one of the baseline."""
        pairs = [[sample.cpu if self.cpu else sample.rate for sample in pair] for pair in rounds]
        above, below = map(statistics.fmean, zip(*pairs))
        mean = above / below
        # The standard error of a ratio of means is that of these residuals.
        error = margin([(a - mean * b) / below for a, b in pairs])
        absolute = f"{number(above)} ÷ {number(below)} {'µs' if self.cpu else 'per second'}"
        return Result(self.title, mean, (mean - error, mean + error), self.target, absolute)


def batches(title: str, subject: KeyInKMS, target: Target) -> Ratio:
    return Ratio(f"{title} ÷ batches off", subject, replace(subject, batches=False), target, cpu=True)


# The targets for P-256 only guard against regressions: clients, NGINX and the KMS share the cores.
RATIOS = [
    Ratio("NGINX, P-384: kmsd ÷ key file", KeyInKMS(P384), KeyFile(P384), at_least(1.5)),
    Ratio("NGINX, P-384: kmsd at 50 ms ÷ key file", KeyInKMS(P384, 50), KeyFile(P384), at_least(1.5)),
    Ratio(
        "NGINX, P-384, OpenSSL 3.5: kmsd ÷ key file",
        KeyInKMS(P384, root=NEWER_ROOT),
        KeyFile(P384, root=NEWER_ROOT),
        at_least(0.95),
    ),
    Ratio("NGINX, P-384: OpenBao at 50 ms ÷ key file", KeyInKMS(P384, 50, openbao=True), KeyFile(P384)),
    Ratio("NGINX, P-384: kmsd ÷ SoftHSM", KeyInKMS(P384), SoftHSM(P384)),
    Ratio("NGINX, P-384, two workers: kmsd ÷ SoftHSM", KeyInKMS(P384, workers=2), SoftHSM(P384, workers=2)),
    Ratio("NGINX, RSA-3072: kmsd ÷ key file", KeyInKMS(RSA3072), KeyFile(RSA3072), at_least(1.3)),
    Ratio("NGINX, RSA-3072: kmsd at 50 ms ÷ key file", KeyInKMS(RSA3072, 50), KeyFile(RSA3072)),
    Ratio("NGINX, RSA-3072: kmsd ÷ SoftHSM", KeyInKMS(RSA3072), SoftHSM(RSA3072), at_least(1.3)),
    Ratio("NGINX, P-256: kmsd ÷ key file", KeyInKMS(P256), KeyFile(P256), at_least(0.72)),
    Ratio(
        "NGINX, P-256: engine URI at 50 ms ÷ key reference",
        KeyInKMS(P256, 50, engine_uri=True),
        KeyInKMS(P256, 50),
        at_least(0.95),
    ),
    Ratio("NGINX, P-256 key file: with our module ÷ without", KeyFile(loads_module=True), KeyFile(), at_least(0.95)),
    Ratio("HAProxy, P-384: service with kmsd ÷ key file", HAProxyService(P384), HAProxyKeyFile(P384)),
    Ratio(
        "HAProxy, P-384: ssl-mode-async at 50 ms ÷ key file",
        HAProxyService(P384, 50, pauses=True),
        HAProxyKeyFile(P384),
    ),
    Ratio("HAProxy, RSA-3072: service with kmsd ÷ key file", HAProxyService(RSA3072), HAProxyKeyFile(RSA3072)),
    Ratio("HTTP/3, P-256: kmsd at 50 ms ÷ kmsd at 0 ms", HTTP3(P256, 50), HTTP3(P256), at_least(0.9)),
    Ratio("Worker CPU, P-384: kmsd ÷ key file", KeyInKMS(P384), KeyFile(P384), at_most(0.6), cpu=True),
    Ratio("Worker CPU, RSA-3072: kmsd ÷ key file", KeyInKMS(RSA3072), KeyFile(RSA3072), at_most(0.6), cpu=True),
    Ratio("Worker CPU, P-256: kmsd ÷ key file", KeyInKMS(P256), KeyFile(P256), at_most(1.25), cpu=True),
    Ratio("Signatures, P-384: kmsd ÷ OpenBao", KmsdSigns(P384), OpenBaoSigns(P384), at_least(2)),
    Ratio("Signatures, RSA-3072: kmsd ÷ openssl speed", KmsdSigns(RSA3072), OpenSSLSpeed("rsa3072"), at_least(0.8)),
    Ratio("Signatures, ML-DSA-65: kmsd ÷ openssl speed", KmsdSignsMLDSA(), MLDSASpeed()),
    Ratio("Signatures, P-256: kmsd ÷ OpenBao", KmsdSigns(P256), OpenBaoSigns(P256), at_least(2.8)),
    Ratio("Signatures, P-256: service's credential ÷ server's", KmsdSigns(P256, True), KmsdSigns(P256), at_least(0.95)),
    Ratio("KMS CPU, P-384: kmsd ÷ OpenBao", KmsdSigns(P384), OpenBaoSigns(P384), cpu=True),
    Ratio("KMS CPU, RSA-3072: kmsd ÷ openssl speed", KmsdSigns(RSA3072), OpenSSLSpeed("rsa3072"), cpu=True),
    batches("KMS CPU, P-256 handshake: kmsd", KMSUnderNginx(), at_most(0.65)),
    batches("KMS CPU, P-256 handshake: OpenBao", KMSUnderNginx(openbao=True), at_most(0.35)),
    batches("Time of a lone handshake: kmsd", LoneHandshake(), at_most(1.02)),
    Ratio("Cold start of pkcs11-tool: kmsd ÷ SoftHSM", ColdKMS(), ColdSoftHSM(), cpu=True),
    Ratio("Cold start with the system's CAs: kmsd ÷ SoftHSM", ColdKMS(system_cas=True), ColdSoftHSM(), cpu=True),
    Ratio("Cold start: one request of curl ÷ SoftHSM", ColdCurl(), ColdSoftHSM(), cpu=True),
    Ratio("C_Sign, eight threads, no verification: module ÷ libcurl", ModuleSigns(8), LibcurlSigns(8)),
    Ratio("C_Sign, P-384, one thread: kmsd ÷ SoftHSM by p11-kit", DefaultSigns(P384, 1), RemoteSoftHSMSigns(P384, 1)),
    Ratio(
        "C_Sign, P-256, eight threads: kmsd ÷ SoftHSM by p11-kit", DefaultSigns(P256, 8), RemoteSoftHSMSigns(P256, 8)
    ),
    Ratio(
        "C_Sign, P-384, eight threads: kmsd ÷ SoftHSM by p11-kit",
        DefaultSigns(P384, 8),
        RemoteSoftHSMSigns(P384, 8),
        at_least(1.5),
    ),
]
