"""What Schemathesis cannot know from the OpenAPI document. No check is switched off."""

import os

import schemathesis
from schemathesis.core.failures import AcceptedNegativeData
from schemathesis.openapi.checks import IgnoredAuth, RejectedPositiveData

# A request can fit its schema and still be wrong. Only these codes may refuse it.
BEYOND_SCHEMA = {
    "acl-mistyped": "a host must be an address, and the names of a DENY have no star, list or outer space",
    "invalid-acl": "the name of the cluster is fixed, and a host with a slash must be a network",
    "invalid-scope": "each role needs and takes other resources",
    "invalid-quota": "an address has other quotas than a client, and must be an IP address",
    "invalid-config": "each setting has its own values",
    "invalid-topic-exception": "internal topics cannot be written, and some names are reserved",
    "invalid-partitions": "the new count must be above the present one",
    "policy-violation": "the cluster limits the partitions that one request creates",
    "offset-out-of-range": "the valid offsets depend on the partition",
    "invalid-offset": "the offsets of a share group have a lower limit than those of other groups",
    "duplicate-partition": "JSON Schema cannot ask for unique pairs of fields",
    "invalid-group-id": "the target of a copy must differ from its source",
    "invalid-start": "OpenAPI cannot say that parameters exclude each other",
    "invalid-cursor": "only the cursor of an earlier answer is valid",
    "invalid-filter": "with filterType=regex, the filter must be a pattern",
    "invalid-record": "lines of JSON are plain text to the schema, and a field excludes its twin in base64",
    "invalid-subject": "a version or a message needs its subject, and no subject has only one or two dots",
    "invalid-tombstone": "the parameter needs an empty body",
    "invalid-sequence": "the two headers need each other, and a partition",
    "tenant-admin-invalid": "an administrator is a user or a group of no other tenant, and only a present one can be removed",
    "tenant-pattern-invalid": "a group or client belongs to one tenant, has a star only at its end, and only a present one can be removed",
    "invalid-silence": "each scope has other codes, and the silences of a later release may have codes that this one lacks",
    "tenant-unchanged": "a change must name a limit or an administrator",
    "link-request-invalid": "the pattern .* is taken for a regular expression, and all patterns together have a limit",
}

INTERNAL_TOPICS = ("__consumer_offsets", "__transaction_state", "__share_group_state", "_schemas")

# The other operations need this topic, this group and this link.
KEPT = {"topic": "orders", "group": "billing", "link": "old"}


def has_ignored_name(value):
    """Unknown names that begin with an underscore are ignored, which the document cannot say."""
    if isinstance(value, dict):
        return any(str(name).startswith("_") or has_ignored_name(inner) for name, inner in value.items())
    return isinstance(value, list) and any(map(has_ignored_name, value))


@schemathesis.hook
def after_load_schema(context, schema):
    schema.validate()


@schemathesis.hook
def before_call(context, case, kwargs):
    # Schemathesis takes names from earlier answers. It must not delete or throttle its own user.
    if case.path.startswith("/access/") and isinstance(case.body, dict):
        for part, field in ((case.body, "name"), (case.body.get("entity"), "user")):
            if isinstance(part, dict) and part.get(field) == "root":
                part[field] = "spare"
    # The broker connects to a link's source, so it must never get an invented address. An invalid length stays invalid.
    if isinstance(case.body, dict) and case.path == "/links" and isinstance(case.body.get("from"), str) and case.body["from"]:
        case.body["from"] = ",".join([os.environ["LINK_SOURCE"]] * (200 if len(case.body["from"]) > 2000 else 1))
    # A valid wait is shortened. An invalid one is left as it is.
    wait = str((case.query or {}).get("waitMs", "")) if isinstance(case.query, dict) else ""
    if wait.isascii() and wait.isdigit() and 20 < int(wait) <= 30_000:
        case.query["waitMs"] = 20
    operation = (case.method.upper(), case.operation.definition.raw["operationId"])
    is_dry_run = isinstance(case.body, dict) and case.body.get("dryRun") is True
    is_emptying = operation == ("POST", "emptyTopic") and not is_dry_run
    if is_emptying or operation in (("DELETE", "deleteTopic"), ("DELETE", "deleteGroup"), ("DELETE", "deleteLink")):
        for name, value in KEPT.items():
            if (case.path_parameters or {}).get(name) == value:
                case.path_parameters[name] = "spare"


@schemathesis.hook
def after_call(context, case, response):
    if response.status_code < 300:
        with open("successes", "a") as successes:
            print(case.operation.label, file=successes)


@schemathesis.hook
def filter_failure(context, failure, case, response):
    # The runtime refuses a longer head before any route sees it, as the document says. No schema can bound the sum of all parameters.
    if response.status_code == 431:
        return len(response.request.url) + sum(len(name) + len(value) + 4 for name, value in response.request.headers.items()) < 16_000
    # Status 413 refuses an invalid body too, but is not in this check's list.
    if isinstance(failure, AcceptedNegativeData):
        return response.status_code != 413 and not has_ignored_name([case.query, case.body])
    # This check tries many wrong passwords, and so meets the ban of its address. That is a refusal too.
    if isinstance(failure, IgnoredAuth):
        return "got `429 " not in failure.message or "invalid credentials" not in failure.message
    if isinstance(failure, RejectedPositiveData) and response.content.startswith(b"{"):
        # An internal topic has a valid name, and cannot be forked, grown or deleted.
        if case.method.upper() != "GET" and (case.path_parameters or {}).get("topic") in INTERNAL_TOPICS:
            return False
        problem = response.json()
        # The pattern of a 64-bit integer allows 19 digits, and its description has the exact bound.
        return problem["code"] not in BEYOND_SCHEMA and not problem["message"].endswith("does not fit into 64 bits")
    return True
