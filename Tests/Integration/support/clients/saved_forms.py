"""One text, as editors, shells and secret stores save it. A new form is a row."""

import codecs
import textwrap


def _windows(text: str) -> str:
    return text.replace("\n", "\r\n")


TEXT_FORMS = {
    "plain": str.encode,
    "byte-order-mark": lambda text: codecs.BOM_UTF8 + text.encode(),
    "utf-16": lambda text: codecs.BOM_UTF16_LE + _windows(text).encode("utf-16-le"),
    "utf-16-be": lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
    "cr-lf": lambda text: _windows(text).encode(),
    "cr": lambda text: text.replace("\n", "\r").encode(),
    "no-last-line-end": lambda text: text.rstrip("\n").encode(),
    "blank-lines": lambda text: f"\n{text}\n \t\n".encode(),
}

# Of a password these are part, but whoever logs in with such a file hardly means them.
WRAPPED_FORMS = {
    "spaces-around": lambda text: f" {text.strip()} \t\n".encode(),
    "quotation-marks": lambda text: f'"{text.strip()}"\n'.encode(),
}

# An API key has no character that these add.
WORD_FORMS = (
    TEXT_FORMS
    | WRAPPED_FORMS
    | {
        "lines-of-76": lambda text: textwrap.fill(text.strip(), 76).encode(),
        "curly-quotation-marks": lambda text: f"“{text.strip()}”".encode(),
        "from-a-page": lambda text: f"\u00a0\u200b{text.strip()}\u00a0".encode(),
    }
)
