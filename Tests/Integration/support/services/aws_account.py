"""What an AWS account has and ministack lacks: a policy, many keys, keys of another account, throttling and lag."""

import threading
import time
from collections import Counter
from collections.abc import Callable
from fnmatch import fnmatchcase

Response = tuple[int, dict]
OWN_ACCOUNT, OTHER_ACCOUNT = "000000000000", "111122223333"
ACROSS_ACCOUNTS = {"DescribeKey", "GetPublicKey", "Sign"}
FILLER = "f111e700-0000-4000-8000-"


def refusal(kind: str, message: str, status: int = 400) -> Response:
    """An answer as AWS refuses a request."""
    return status, {"__type": kind, "message": message}


class Account:
    """Responds to a request before the emulator does. A new account leaves every request to the emulator."""

    def __init__(self, region: str, emulator: Callable[[str, dict], Response]):
        self._emulator = emulator
        self._own, self._other = (f"arn:aws:kms:{region}:{number}:" for number in (OWN_ACCOUNT, OTHER_ACCOUNT))
        self._lock = threading.Lock()
        self._foreign: set[str] = set()
        self._lagging: dict[str, Counter[str]] = {}
        self._throttled_for = 0.0
        self._throttled_until = 0.0
        # The caller's IAM policy; None allows everything.
        self.policy: dict | None = None
        # The policies of single access keys, in place of `policy`.
        self.policies: dict[str, dict] = {}
        # For each caller, so many conditions on a key's tags fail at first.
        self.tag_lag = 0
        self._tag_reads: Counter[tuple[str, str]] = Counter()
        # The operations that the policy has denied.
        self.denied: Counter[str] = Counter()
        # So many symmetric keys are listed after those of the emulator.
        self.other_keys = 0
        # Each operation gets NotFoundException so many times for a new key.
        self.lag = 0
        # The number of requests that were refused because of `lag` or `throttle`.
        self.delayed = 0

    def move_to_other_account(self, key: str) -> str:
        """From now on only an ARN reaches the key. Returns the part of its ARNs before `key/` or `alias/`."""
        self._foreign.add(key)
        return self._other

    def throttle(self, seconds: float) -> None:
        """Refuses all requests for so long, from the next ListKeys on."""
        self._throttled_for = seconds

    def respond(self, operation: str, fields: dict, access_key: str = "") -> Response | None:
        policy = self.policies.get(access_key, self.policy)
        if self._is_throttled(operation):
            return refusal("ThrottlingException", "Rate exceeded")
        if policy is None and not (self.other_keys or self.lag or self._foreign):
            return None
        name = fields.get("KeyId") or fields.get("TargetKeyId") or fields.get("AliasName") or ""
        is_across = name.startswith(self._other)
        key = self._resolve(name.replace(self._other, self._own)) if name else None
        # AWS reports a missing key before it evaluates the policy.
        if name and (key is None or is_across != (key in self._foreign) or self._lags(operation, key)):
            return refusal("NotFoundException", f"Key '{name}' does not exist")
        resources = [f"{self._other if is_across else self._own}key/{key}" if key else "*"]
        resources += [self._own + fields["AliasName"]] if "AliasName" in fields else []
        actions = [operation] + (["TagResource"] if operation == "CreateKey" and fields.get("Tags") else [])
        if operation == "ListAliases":
            resources = ["*"]
        statements = [one for one in (policy or {}).get("Statement", []) if self._holds(one, fields, key, access_key)]
        is_allowed = policy is None or all(
            self._allows(statements, action, resource) for action in actions for resource in resources
        )
        if not is_allowed or (is_across and operation not in ACROSS_ACCOUNTS):
            with self._lock:
                self.denied[operation] += 1
            return refusal("AccessDeniedException", f"not authorized to perform: kms:{operation} on {resources[0]}")
        return self._perform(operation, fields | ({"KeyId": key} if is_across else {}), key or "")

    def _perform(self, operation: str, fields: dict, key: str) -> Response:
        if operation == "ListKeys":
            return self._list(int(fields.get("Marker", 0)), fields["Limit"])
        if key.startswith(FILLER):
            return 200, {"KeyMetadata": {"KeyId": key, "KeySpec": "SYMMETRIC_DEFAULT", "KeyState": "Enabled"}}
        status, body = self._emulator(operation, fields)
        if operation == "CreateKey" and status == 200:
            self._lagging[body["KeyMetadata"]["KeyId"]] = Counter()
        return status, body

    def _list(self, start: int, limit: int) -> Response:
        keys = [entry["KeyId"] for entry in self._emulator("ListKeys", {})[1]["Keys"]]
        keys = [key for key in keys if key not in self._foreign]
        keys += [f"{FILLER}{number:012}" for number in range(self.other_keys)]
        page = [{"KeyId": key} for key in keys[start : start + limit]]
        return 200, {"Keys": page, "Truncated": start + limit < len(keys), "NextMarker": str(start + limit)}

    def _resolve(self, name: str) -> str | None:
        if name.startswith(FILLER):
            return name
        status, body = self._emulator("DescribeKey", {"KeyId": name})
        return body["KeyMetadata"]["KeyId"] if status == 200 else None

    def _holds(self, statement: dict, fields: dict, key: str | None, access_key: str) -> bool:
        """Evaluates a statement's conditions on the tags of the request and of the key."""
        if "Condition" not in statement:
            return True
        assert list(statement["Condition"]) == ["StringEquals"]
        tags = {f"aws:RequestTag/{tag['TagKey']}": tag["TagValue"] for tag in fields.get("Tags", [])}
        if key and not key.startswith(FILLER):
            self._tag_reads[access_key, key] += 1
            if self._tag_reads[access_key, key] > self.tag_lag:
                own = self._emulator("ListResourceTags", {"KeyId": key})[1].get("Tags", [])
                tags |= {f"aws:ResourceTag/{tag['TagKey']}": tag["TagValue"] for tag in own}
        return statement["Condition"]["StringEquals"].items() <= tags.items()

    @staticmethod
    def _allows(statements: list[dict], action: str, resource: str) -> bool:
        def matches(patterns: str | list[str], text: str) -> bool:
            return any(fnmatchcase(text, one) for one in ([patterns] if isinstance(patterns, str) else patterns))

        return {"Allow"} == {
            statement["Effect"]
            for statement in statements
            if matches(statement["Action"], f"kms:{action}") and matches(statement["Resource"], resource)
        }

    def _lags(self, operation: str, key: str) -> bool:
        with self._lock:
            refused = self._lagging.get(key)
            if refused is None or refused[operation] >= self.lag:
                return False
            refused[operation] += 1
            self.delayed += 1
            return True

    def _is_throttled(self, operation: str) -> bool:
        with self._lock:
            if operation == "ListKeys" and self._throttled_for:
                self._throttled_until, self._throttled_for = time.monotonic() + self._throttled_for, 0.0
                self.delayed += 1
                return True
            is_throttled = time.monotonic() < self._throttled_until
            self.delayed += is_throttled
            return is_throttled
