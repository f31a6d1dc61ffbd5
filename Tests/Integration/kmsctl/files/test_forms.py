"""Each form in each place: the clean file's result, or a sentence that names the form and the command that helps."""

import pytest
from file_forms import CERTIFICATES, KEYS, Form, Source
from file_places import CERTIFICATE_PLACES, INLINE_CA, KEY_PLACES, Place, World

pytestmark = pytest.mark.slow


def by_name(row) -> str:
    return row.name


def check(world: World, place: Place, form: Form, folder):
    clean = place.clean(world)
    expected, said = place.read(world, clean)
    assert expected is not None, said
    file = folder / "given"
    file.write_bytes(form.make(Source(clean, world.key, world.certificate, world.authority, folder)))
    file.chmod(0o600)
    found, said = place.read(world, file)
    refusal = form.refusal or (() if place.can_ask else form.without_passphrase)
    if refusal:
        assert found is None, said
        assert [word for word in refusal if word not in said] == [], said
    else:
        assert found == expected, said


@pytest.mark.parametrize("place", KEY_PLACES, ids=by_name)
@pytest.mark.parametrize("form", KEYS, ids=by_name)
def test_keys(world, place, form, tmp_path):
    check(world, place, form, tmp_path)


@pytest.mark.parametrize("place", CERTIFICATE_PLACES, ids=by_name)
@pytest.mark.parametrize("form", CERTIFICATES, ids=by_name)
def test_certificates(world, place, form, tmp_path):
    check(world, place, form, tmp_path)


@pytest.mark.parametrize("name", ["escaped line ends", "base64 of PEM", "joined to the CA's"])
def test_certificates_in_the_configuration(world, name, tmp_path):
    check(world, INLINE_CA, next(form for form in CERTIFICATES if form.name == name), tmp_path)
