"""What one reconciliation found, and its form in a resource's status."""

from dataclasses import dataclass, field
from datetime import datetime, timezone
from typing import Any

Resource = dict[str, Any]
MESSAGE_CHARACTERS_MAX = 2000


@dataclass(frozen=True)
class Outcome:
    reason: str  # "Ready", or why not
    message: str = ""
    fields: dict[str, Any] = field(default_factory=dict)  # more for the status

    def status(self, resource: Resource) -> dict[str, Any]:
        """The resource's new status. It equals the old one if nothing has changed."""
        old = resource.get("status", {})
        previous: dict[str, Any] = next(iter(old.get("conditions", [])), {})
        ready = str(self.reason == "Ready")
        since = datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
        if previous.get("status") == ready:
            since = previous["lastTransitionTime"]
        condition = {"type": "Ready", "status": ready, "reason": self.reason,
                     "message": self.message[:MESSAGE_CHARACTERS_MAX], "lastTransitionTime": since,
                     "observedGeneration": resource["metadata"]["generation"]}
        return {**old, **self.fields, "conditions": [condition]}
