"""What Schemathesis cannot know from the OpenAPI document. No check is switched off."""

import schemathesis
from schemathesis.openapi.checks import RejectedPositiveData

# A request can fit its schema and still be wrong. Only these codes may refuse it.
BEYOND_SCHEMA = {
    "invalid-acl": "the name of the cluster is fixed, and a host with a slash must be a network",
    "invalid-scope": "each role needs and takes other resources",
    "invalid-quota": "an address has other quotas than a client, and must be an IP address",
}

# The other operations need this topic and this group.
KEPT = {"topic": "orders", "group": "billing"}


@schemathesis.hook
def after_load_schema(context, schema):
    schema.validate()


@schemathesis.hook
def before_call(context, case, kwargs):
    # A valid wait is shortened. An invalid one is left as it is.
    wait = str((case.query or {}).get("waitMs", "")) if isinstance(case.query, dict) else ""
    if wait.isascii() and wait.isdigit() and 20 < int(wait) <= 30_000:
        case.query["waitMs"] = 20
    if case.method.upper() == "DELETE" and case.operation.definition.raw["operationId"] in ("deleteTopic", "deleteGroup"):
        for name, value in KEPT.items():
            if (case.path_parameters or {}).get(name) == value:
                case.path_parameters[name] = "spare"


@schemathesis.hook
def filter_failure(context, failure, case, response):
    return not (isinstance(failure, RejectedPositiveData) and code_of(response) in BEYOND_SCHEMA)


def code_of(response):
    try:
        return response.json().get("code")
    except ValueError:
        return None
