# Receives webhooks, verifies their signatures, skips duplicates, and keeps an archive of messages up to date.
# Set WEBHOOK_SECRET: see docs/guide/webhooks.md.

import base64, hashlib, hmac, json, os, time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

SECRET = base64.b64decode(os.environ["WEBHOOK_SECRET"].removeprefix("whsec_"))
handled = set()


def verify(headers, body):
    sent = headers.get("webhook-timestamp", "")
    if not sent.isdecimal() or abs(time.time() - int(sent)) > 300:
        return False
    text = f"{headers.get('webhook-id')}.{sent}.".encode() + body
    expected = b"v1," + base64.b64encode(hmac.digest(SECRET, text, hashlib.sha256))
    signatures = headers.get("webhook-signature", "").encode().split(b" ")
    return any(hmac.compare_digest(expected, s) for s in signatures)


def archive(line):
    """This file stands for your database."""
    with open(os.environ.get("ARCHIVE", "archive.log"), "a", encoding="utf-8") as file:
        print(line, file=file)


def handle(event):
    kind, room, seq = event["type"], event.get("room"), event.get("seq")
    if kind == "message.published" and "gone" not in event.get("message", {}):
        archive(f"store {room} {seq}")
    elif kind == "message.retracted":
        archive(f"delete {room} {seq}")
    elif kind == "message.purged" and event["user"] == "*":  # the room was deleted
        archive(f"delete {room} before {seq}")
    elif kind == "message.purged":
        archive(f"delete {room} of {event['user']} before {seq}")
    elif kind == "user.erased":  # in rooms, * matches any characters
        archive(f"erase {event['user']} in {event['rooms']} until {event['time']}")
    elif kind == "events.lost":
        archive(f"reload {room or 'all rooms'}")  # from the server API
    print(kind, room or "", flush=True)


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if not verify(self.headers, body):
            return self.send_error(400, "bad signature")
        try:
            for event in json.loads(body)["data"]["events"]:
                if event["id"] not in handled:
                    handle(event)
                    handled.add(event["id"])  # only after it has worked
        except OSError as error:
            print("not handled:", error, flush=True)
            return self.send_error(503)  # Barrage sends the events again
        self.send_response(204)
        self.end_headers()


ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", 9000))), Receiver).serve_forever()
