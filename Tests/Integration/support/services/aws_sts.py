# SPDX-License-Identifier: Apache-2.0
"""Responses of AWS's Security Token Service, in the XML of its API reference."""

from xml.sax.saxutils import escape

NAMESPACE = "https://sts.amazonaws.com/doc/2011-06-15/"


def elements(fields: dict[str, str]) -> str:
    return "".join(f"\n    <{name}>{escape(value)}</{name}>" for name, value in fields.items())


def credentials_xml(action: str, key: dict[str, str]) -> str:
    result = f"<{action}Result>\n  <Credentials>{elements(key)}\n  </Credentials>\n</{action}Result>"
    return f'<{action}Response xmlns="{NAMESPACE}">\n{result}\n</{action}Response>\n'


def error_xml(code: str, message: str) -> str:
    error = elements({"Type": "Sender", "Code": code, "Message": message})
    return f'<ErrorResponse xmlns="{NAMESPACE}">\n  <Error>{error}\n  </Error>\n</ErrorResponse>\n'
