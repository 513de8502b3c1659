# Publishes, reads and moderates through the server API. Set API and TOKEN: see docs/guide/server-api.md.

import json
import os
import urllib.error
import urllib.request


def call(method, path, body=None):
    request = urllib.request.Request(
        os.environ["API"] + path,
        method=method,
        data=None if body is None else json.dumps(body).encode(),
        headers={"Authorization": "Bearer " + os.environ["TOKEN"]},
    )
    try:
        with urllib.request.urlopen(request, timeout=30) as response:
            answer = json.load(response)
    except urllib.error.HTTPError as error:
        answer = json.load(error)
    # A batch has status 200 even if some of its messages were refused.
    for part in [answer] + [result.get("error", {}) for result in answer.get("results", [])]:
        if "hint" in part:
            raise RuntimeError(f"{part['name']}: {part['message']}; {part['hint']}")
    return answer


call("POST", "/rooms/live:42/messages", {"text": "Sold out!", "key": "order-1042"})
call("POST", "/messages", {"messages": [{"rooms": ["live:42", "live:43"], "text": "Back at 8", "key": "break-7"}]})
messages = call("GET", "/rooms/live:42/messages?reverse=true&limit=10")["messages"]
total = call("GET", "/rooms/live:42/members")["total"]
call("POST", "/rooms/live:42/moderation", {"action": "mute", "user": "bob", "duration_ms": 600_000, "keep_longer": True})
print(total, [m.get("text") for m in messages if "gone" not in m and "retracts" not in m])
