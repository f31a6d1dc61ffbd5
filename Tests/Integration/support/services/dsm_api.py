"""Fortanix DSM's published REST API, as rules for requests and responses.

The rules come from the vendor's package `sdkms`, by introspection. That package is generated from the API of 2020. The
tables below add what the vendor's OpenAPI description of July 2026 and its Go client have beyond it, as far as the
product uses it. Add nothing to them that the vendor has not published.

A type is written as in `sdkms`: `str`, `list[App]`, `dict(str, int)`, or the name of a model. `A | B` is either.
"""

import inspect
import json
import re
from dataclasses import dataclass, field
from functools import cache
from urllib.parse import parse_qsl, urlsplit

from sdkms.v1 import apis, models

SIGNATURE_REQUESTS = ("SignRequestEx", "VerifyRequestEx")
NEW_FIELDS = {
    "AddressList": {"whitelist": "list[str]"},
    "App": {"groups": "AppGroups", "role": "str", "ip_address_policy": "AddressPolicy"},
    "AppCredentialResponse": {"previous_credential": "PreviousCredential"},
    "AppRequest": {
        "add_groups": "AppGroups",
        "mod_groups": "AppGroups",
        "role": "str",
        "ip_address_policy": "AddressPolicy",
        "credential_migration_period": "int",
    },
    "AppResetSecretRequest": {"credential_migration_period": "int"},
    "ApprovalPolicy": {"quorum": "Quorum", "user": "str", "app": "str", "protect_permissions": "list[str]"},
    "ApproveRequest": {"password": "str"},
    "AuditHit": {"_id": "str", "_source": "AuditLogResponse"},
    "AuditHits": {"hits": "list[AuditHit]"},
    "AuditLogResponse": {"client_ip": "str", "response_time": "dict(str, int)"},
    "AuthResponse": {"allowed_mfa_methods": "list[object]", "fido2_assertion_options": "object"},
    "DecryptRequestEx": {"label": "bytearray"},
    "DenyRequest": {"reason": "str"},
    "DeriveKeyMechanism": {"hkdf": "Hkdf"},
    "EncryptRequest": {"label": "bytearray"},
    "EncryptRequestEx": {"label": "bytearray"},
    "Group": {"approval_policy": "ApprovalPolicy"},
    "GroupRequest": {"approval_policy": "ApprovalPolicy"},
    "Hkdf": {"hash_alg": "DigestAlgorithm", "info": "bytearray", "salt": "bytearray"},
    "KeyObject": {
        "public_only": "bool",
        "activation_date": "str",
        "deactivation_date": "str",
        "links": "object",
        "mldsa": "MlDsaOptions",
    },
    "LibrarySource": {"repo_url": "str", "plugin_name": "str", "version": "str"},
    "MlDsaMode": {"variant": "MlDsaVariant"},
    "MlDsaOptions": {"param_set": "MlDsaParamSet"},
    "Plugin": {"source": "PluginSource | LibrarySource", "legacy_access": "bool"},
    "PluginRequest": {"source": "PluginSource | LibrarySource"},
    "PreviousCredential": {"credential": "AppCredential", "valid_until": "str"},
    "Quorum": {"n": "int", "members": "list[ApprovalPolicy]", "require_2fa": "bool", "require_password": "bool"},
    "RsaEncryptionPolicyPadding": {"RAW_DECRYPT": "object"},
    "RsaMode": {"OAEP": "RsaSignaturePaddingPSS", "PKCS1_V15": "object", "RAW_DECRYPT": "object"},
    "SobjectRequest": {"mldsa": "MlDsaOptions"},
    "UnwrapKeyRequestEx": {"transient": "bool"},
    "UserRequest": {"enable": "bool"},
} | dict.fromkeys(SIGNATURE_REQUESTS, {"mode": "SignatureMode | MlDsaMode", "context": "bytearray"})
NEW_VALUES = {
    "AllowAll": "allow_all",
    "AppPermissions": "AUDIT TRANSFORM CALCULATE_DIGEST ENCAPSULATE DECAPSULATE DELETE_KEY_MATERIAL UPDATE_KEY_OPS "
    "UPDATE_SOBJECTS_PROFILE UPDATE_SOBJECTS_ENABLED_STATE UPDATE_SOBJECT_POLICIES RESTORE_EXTERNAL_SOBJECTS "
    + " ".join(f"{verb}_SOBJECTS" for verb in "CREATE COPY ROTATE ACTIVATE REVOKE REVERT MOVE DELETE DESTROY".split()),
    "AppOrder": "app_id app_id:asc app_id:desc app_name app_name:asc app_name:desc",
    "AuditAction": "ADMINISTRATIVE AUTH CRYPTOOPERATION RUNPLUGIN CUSTOM OTHER",
    "AuditSeverity": "INFO WARNING ERROR CRITICAL",
    "DigestAlgorithm": "SHA224",
    "EllipticCurve": "Ed448",
    "KeyOperations": "HIGHVOLUME TRANSFORM ENCAPSULATE DECAPSULATE",
    "KeyOrder": "kid kid:asc kid:desc name name:asc name:desc",
    "MlDsaParamSet": "MlDsa44 MlDsa65 MlDsa87",
    "MlDsaVariant": "PURE PRE_HASH EXTERNAL_MU",
    "ObjectType": "MLDSA",
    "PluginOrder": "plugin_id plugin_id:asc plugin_id:desc",
    "UserOrder": "user_id user_id:asc user_id:desc",
}
ALIASES = {
    "AddressPolicy": "AllowAll | AddressList",
    "AppGroups": "list[str] | dict(str, list[AppPermissions])",
    "BatchSignRequest": "list[SignRequestEx]",
    "BatchSignResponse": "list[BatchSignResponseInner]",
    "UserAccountMap": "dict(str, list[UserAccountFlags])",
    "UserGroupMap": "dict(str, list[UserGroupFlags])",
}
SHOW = {"show_value": "bool", "show_pub_key": "bool"}
NEW_PARAMETERS = {
    "GET /crypto/v1/keys": SHOW
    | {"show_kcv": "bool", "sort": "KeyOrder", "obj_type": "ObjectType", "filter": "str"}
    | {"pkcs11_label": "str", "pkcs11_id": "bytearray", "custom_metadata.*": "str"},
    "GET /sys/v1/approval_requests": {"status": "ApprovalStatus"},
    "GET /sys/v1/apps": {"sort": "AppOrder", "group_permissions": "bool"},
    "GET /sys/v1/groups": {"limit": "int", "offset": "int"},
    "GET /sys/v1/logs": {"previous_id": "str", "action_type": "AuditAction", "severity": "AuditSeverity"},
    "GET /sys/v1/plugins": {"sort": "PluginOrder"},
    "GET /sys/v1/users": {"sort": "UserOrder"},
    "POST /crypto/v1/keys/info": SHOW,
}
# The request body, which is then required, and the response.
NEW_MESSAGES = {
    "GET /sys/v1/logs": (None, "AuditHits"),
    "PATCH /sys/v1/plugins/*": ("PluginRequest", "Plugin"),
    "POST /crypto/v1/keys/copy": ("CopyRequest", "KeyObject"),
    "POST /sys/v1/approval_requests/*/approve": ("ApproveRequest", "ApprovalRequest"),
    "POST /sys/v1/approval_requests/*/deny": ("DenyRequest", "ApprovalRequest"),
}
# Fields that `sdkms` requires and the API of 2026 does not. A transient key has no name.
OPTIONAL = {"name", "MacVerifyRequestEx.alg", "MgfMgf1.hash", "UserRequest.user_password"}
OPTIONAL |= {f"{request}.hash_alg" for request in SIGNATURE_REQUESTS}
REQUIRED = {"CopyRequest": {"key"}, "Hkdf": {"hash_alg"}, "LibrarySource": set(NEW_FIELDS["LibrarySource"])}
SCALARS = {"str": str, "bytearray": str, "int": int, "bool": bool}


class Violation(Exception):
    """A request that the published API does not have."""


@dataclass
class Route:
    parameters: dict[str, str] = field(default_factory=dict)
    body: str | None = None
    needs_body: bool = False
    response: str | None = None


class _Recorder:
    """Takes the place of the package's HTTP client, and returns what a method would send."""

    def select_header_accept(self, _):
        return "application/json"

    select_header_content_type = select_header_accept

    def call_api(self, path, method, _, query, *__, response_type, **___):
        return f"{method} {re.sub('{[^}]*}', '*', path)}", query, response_type


def _vendor_routes():
    for _, api in inspect.getmembers(apis, inspect.isclass):
        for name, method in inspect.getmembers(api(_Recorder()), inspect.ismethod):
            if not name.endswith("_with_http_info"):
                continue
            types = dict(re.findall(r":type (\w+): `(.+)`", method.__doc__))
            arguments = inspect.signature(method).parameters
            label, query, response = method(**{name: name for name in types})
            needs_body = "body" in arguments and arguments["body"].default is inspect.Parameter.empty
            yield label, Route({wire: types[name] for wire, name in query}, types.get("body"), needs_body, response)


class API:
    def __init__(self):
        self.fields: dict[str, dict[str, str]] = {}
        self.required: dict[str, set[str]] = dict(REQUIRED)
        # In lower case, because the vendor's clients differ in the spelling.
        self.values: dict[str, set[str]] = {}
        for name, model in inspect.getmembers(models, inspect.isclass):
            self._learn(name, model)
        for name, fields in NEW_FIELDS.items():
            self.fields.setdefault(name, {}).update(fields)
        for name, words in NEW_VALUES.items():
            self.values.setdefault(name, set()).update(words.lower().split())
        self.fields["CopyRequest"] = self.fields["SobjectRequest"] | {"key": "SobjectDescriptor"}
        for fields in self.fields.values():
            if fields.get("mode") == "CryptMode":
                fields["mode"] = "CryptMode | RsaMode"
        self.routes = dict(_vendor_routes())
        # A plugin's input may be empty.
        self.routes["POST /sys/v1/plugins/*"].needs_body = False
        for label, parameters in NEW_PARAMETERS.items():
            self.routes[label].parameters |= parameters
        for label, (body, response) in NEW_MESSAGES.items():
            self.routes[label] = Route(self.routes.get(label, Route()).parameters, body, body is not None, response)

    def _learn(self, name: str, model: type):
        if types := getattr(model, "swagger_types", None):
            self.fields[name] = {model.attribute_map[attribute]: kind for attribute, kind in types.items()}
            # The constructor skips the optional fields that it does not get.
            optional = re.findall(r"if (\w+) is not None", inspect.getsource(model.__init__))
            required = {model.attribute_map[attribute] for attribute in types if attribute not in optional}
            self.required[name] = {wire for wire in required if not {wire, f"{name}.{wire}"} & OPTIONAL}
        elif values := {value.value.lower() for key, value in vars(model).items() if re.fullmatch(r"[A-Z]\w*", key)}:
            self.values[name] = values

    def label(self, method: str, target: str) -> str:
        """The route of a request, such as `GET /sys/v1/apps/*`."""
        path = urlsplit(target).path
        label = f"{method} {path}"
        if label not in self.routes:
            label = f"{method} " + re.sub(r"^(/\w+/v1/\w+)/[^/]+", r"\1/*", path)
        if label not in self.routes:
            raise Violation("there is no such route")
        return label

    def check_request(self, method: str, target: str, body: bytes):
        route = self.routes[self.label(method, target)]
        for name, text in parse_qsl(urlsplit(target).query, keep_blank_values=True):
            kind = route.parameters.get(re.sub(r"\..+", ".*", name))
            if kind is None:
                raise Violation(f"there is no parameter {name}")
            is_json = kind in ("int", "bool") and re.fullmatch(r"\d+|true|false", text)
            self._check(json.loads(text) if is_json else text, kind, f"parameter {name}")
        if not body:
            if route.needs_body:
                raise Violation("the body is missing")
        elif route.body is None:
            raise Violation("the request takes no body")
        elif route.body in self.fields or route.body in ALIASES:
            self._check(json.loads(body), route.body, "body", is_partial=method == "PATCH")

    def _check(self, value, kind: str, place: str, is_partial: bool = False):
        """Messages have no value of a field, which may be a secret, except the words of enumerations."""
        choices = self._choices(kind, value)
        if not choices:
            raise Violation(f"{place} is not of type {kind}")
        kind = choices[0]
        if kind in self.values and value.lower() not in self.values[kind]:
            raise Violation(f"{place} has no value {value}")
        if element := _element(kind):
            for item in value.values() if isinstance(value, dict) else value:
                self._check(item, element, f"{place}[]")
        elif kind in self.fields:
            given = {name for name, item in value.items() if item is not None}
            if unknown := given - self.fields[kind].keys():
                raise Violation(f"{place} has no field {', '.join(sorted(unknown))}")
            if not is_partial and (missing := self.required.get(kind, set()) - given):
                raise Violation(f"{place} lacks {', '.join(sorted(missing))}")
            for name in given:
                self._check(value[name], self.fields[kind][name], f"{place}.{name}")

    def _choices(self, kind: str, value) -> list[str]:
        """The alternatives of a type that have the value's JSON type, the one with most of its fields first."""

        def fits(choice: str) -> bool:
            if choice in SCALARS or choice in self.values:
                return type(value) is SCALARS.get(choice, str)
            if choice.startswith("list["):
                return isinstance(value, list)
            return isinstance(value, dict) or not (choice in self.fields or choice.startswith("dict("))

        choices = [choice for choice in ALIASES.get(kind, kind).split(" | ") if fits(choice)]
        names = value.keys() if isinstance(value, dict) else set()
        return sorted(choices, key=lambda choice: -len(names & self.fields.get(choice, {}).keys()))

    def pruned(self, value, kind: str):
        """A response without the fields, and without the words in lists, that DSM lacks."""
        kind = next(iter(self._choices(kind, value)), "object")
        if kind in self.fields:
            fields = self.fields[kind]
            return {name: self.pruned(item, fields[name]) for name, item in value.items() if name in fields}
        element = _element(kind)
        if element is None:
            return value
        if isinstance(value, dict):
            return {name: self.pruned(item, element) for name, item in value.items()}
        if element in self.values:
            return [word for word in value if word.lower() in self.values[element]]
        return [self.pruned(item, element) for item in value]


def _element(kind: str) -> str | None:
    found = re.fullmatch(r"list\[(.+)\]|dict\(str, (.+)\)", kind)
    return found and (found[1] or found[2])


@cache
def published_api() -> API:
    return API()
