"""The oldest libcurl that the module works with; the machine's own is everywhere else."""


def test_the_oldest_libcurl(attempt, kms, old_libcurl):
    assert attempt(kms.url, old_libcurl, ca_certs_file=str(kms.ca_file))


def test_the_oldest_libcurl_trusts_no_one_else(attempt, front, kms, old_libcurl):
    with front() as server:
        assert attempt(f"https://localhost:{server.port}", old_libcurl, ca_certs_file=str(kms.ca_file)).failed(
            "certificate"
        )
