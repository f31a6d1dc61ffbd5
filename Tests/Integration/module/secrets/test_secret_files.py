"""Secrets in files as people save them: each place that reads one takes every form. A new place or form is a row."""

import pytest

from clients.pkcs11_tool import PKCS11Tool
from clients.saved_forms import TEXT_FORMS, WORD_FORMS, WRAPPED_FORMS
from kms import KMS, RSA_KEY, toml
from processes import clean_environment, output_of, run

pytestmark = pytest.mark.slow

PASSWORD = "Grüße an alle 5 €"


@pytest.fixture
def secret(tmp_path):
    """A file with the secret in this form."""

    def secret(forms, form: str, text: str):
        path = tmp_path / form
        path.write_bytes(forms[form](text + "\n"))
        path.chmod(0o600)
        return path

    return secret


# API keys


def as_pin(kms, binaries, module_env, path):
    return PKCS11Tool(binaries.module, module_env)("-O", "--login", "--pin", f"file:{path}", check=False)


def as_api_key(kms, binaries, module_env, path):
    configuration = path.with_name("kms-pkcs11.conf")
    configuration.write_text(toml({"ca_certs_file": str(kms.ca_file), "api_key": f"file:{path}"}))
    return run(
        binaries.kmsctl,
        "doctor",
        "--key",
        RSA_KEY,
        env=module_env | {"KMS_PKCS11_CONF": str(configuration)},
        check=False,
    )


def as_option(kms, binaries, module_env, path):
    return kms.run_kmsctl("key", "list", "--api-key-file", path, check=False)


def on_standard_input(kms, binaries, module_env, path):
    return kms.run_kmsctl("key", "list", "--api-key-file", "-", input=path.read_bytes(), check=False)


def as_variable(kms, binaries, module_env, path):
    return kms.run_kmsctl("key", "list", FORTANIX_API_KEY=f"file:{path}", check=False)


@pytest.mark.parametrize("form", WORD_FORMS)
@pytest.mark.parametrize("place", [as_pin, as_api_key, as_option, on_standard_input, as_variable])
def test_api_keys(kms, binaries, module_env, secret, place, form):
    result = place(kms, binaries, module_env, secret(WORD_FORMS, form, kms.api_key))
    assert result.returncode == 0 and RSA_KEY in output_of(result), output_of(result)


# Passwords


@pytest.fixture(scope="module")
def user(kms, tmp_path_factory):
    """Logs in with a file or what is typed; the exit code."""
    folder = tmp_path_factory.mktemp("user")
    (folder / "password").write_text(PASSWORD)
    (folder / "password").chmod(0o600)
    email = "forms@example.org"
    kms.run_kmsctl("user", "create", email, "--password-file", folder / "password")

    def login(*arguments, **environment) -> int:
        session = {"KMSCTL_SESSION": str(folder / "session")}
        return kms.run_kmsctl("login", "--user", email, *arguments, check=False, **session, **environment).returncode

    login.email = email
    yield login
    kms.run_kmsctl("user", "delete", email, "--yes")


@pytest.mark.parametrize("form", TEXT_FORMS | WRAPPED_FORMS)
def test_a_login_takes_every_form(user, secret, form):
    assert user("--password-file", secret(TEXT_FORMS | WRAPPED_FORMS, form, PASSWORD)) == 0


@pytest.mark.parametrize(("encoding", "name"), [("cp1252", "WINDOWS-1252"), ("utf-16-le", "UTF-16")])
def test_no_encoding_is_guessed(kms, user, secret, encoding, name):
    file = secret({name: lambda text: text.encode(encoding)}, name, PASSWORD)
    result = kms.run_kmsctl("password", "--user", user.email, "--password-file", file, check=False)
    advice = f"iconv -f {name} -t UTF-8"
    assert result.returncode != 0 and advice in output_of(result)
    file.write_bytes(run(*advice.split(), file).stdout)
    assert user("--password-file", file) == 0


def test_a_login_says_what_is_wrong_with_the_file(kms, tmp_path):
    """It is tried nevertheless: an earlier version may have set such a password."""
    file = tmp_path / "password"
    file.write_text("one line\nand another\n")
    file.chmod(0o600)
    result = kms.run_kmsctl(
        "login",
        "--user",
        "nobody@example.org",
        "--password-file",
        file,
        check=False,
        KMSCTL_SESSION=str(tmp_path / "s"),
    )
    assert result.returncode == 4 and f"{file} has more than one line" in output_of(result)


@pytest.mark.parametrize("form", TEXT_FORMS | WRAPPED_FORMS)
def test_a_new_password_is_what_is_typed(kms, user, secret, form):
    """What is around it counts, and that is said."""
    file = secret(TEXT_FORMS | WRAPPED_FORMS, form, PASSWORD)
    result = kms.run_kmsctl("password", "--user", user.email, "--password-file", file)
    typed = file.read_text().strip("\n") if form in WRAPPED_FORMS else PASSWORD
    assert user(KMSCTL_PASSWORD=typed) == user("--password-file", file) == 0
    note = dict.fromkeys(WRAPPED_FORMS, "which are part of it")
    assert note.get(form, "The password of") in output_of(result)
    assert (b"kmsctl:" in result.stderr) == (form in note)
    kms.run_kmsctl("password", "--user", user.email, "--password-file", "-", input=PASSWORD.encode())


# Passphrases


@pytest.fixture(scope="module")
def sealed(binaries, tmp_path_factory) -> KMS:
    """A data directory whose master key is under the passphrase."""
    kms = KMS(binaries, tmp_path_factory.mktemp("sealed"))
    environment = clean_environment(KMSD_PASSPHRASE=PASSWORD, KMSD_ADMIN_PASSWORD=PASSWORD)
    run(binaries.kmsd, "init", "--data", kms.data, "--master-key", "passphrase", env=environment)
    return kms


def of_a_master_key(kms, sealed, path):
    return run(sealed.binaries.kmsd, "verify", "--data", sealed.data, "--passphrase-file", path, check=False)


def of_an_encrypted_key(kms, sealed, path):
    key = path.with_name("key.pem")
    run("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-aes-128-cbc",
        "-pass", f"pass:{PASSWORD}", "-out", key)  # fmt: skip
    name = f"passphrase-{path.name}"
    result = kms.run_kmsctl(
        "key", "import", name, "--file", key, "--passphrase-file", path, "--group", kms.group, check=False
    )
    if result.returncode == 0:
        kms.run_kmsctl("key", "delete", name, "--yes")
    return result


@pytest.mark.parametrize("form", TEXT_FORMS | WRAPPED_FORMS)
@pytest.mark.parametrize("place", [of_a_master_key, of_an_encrypted_key])
def test_passphrases(kms, sealed, secret, place, form):
    result = place(kms, sealed, secret(TEXT_FORMS | WRAPPED_FORMS, form, PASSWORD))
    assert result.returncode == 0, output_of(result)
