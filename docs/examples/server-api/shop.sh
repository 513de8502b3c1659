# Publishes, reads and moderates through the server API. Set API and TOKEN: see docs/guide/server-api.md.

call() { curl --fail-with-body -sS -H "Authorization: Bearer $TOKEN" "$@"; echo; }

call "$API/rooms/live:42/messages" -d '{"text": "Sold out!", "key": "order-1042"}'
# A batch has status 200 even if some of its messages were refused: look for "error" in its results.
call "$API/messages" -d '{"messages": [{"rooms": ["live:42", "live:43"], "text": "Back at 8", "key": "break-7"}]}'
# Do not show messages that have "gone" or "retracts".
call "$API/rooms/live:42/messages?reverse=true&limit=10"
call "$API/rooms/live:42/members"
call "$API/rooms/live:42/moderation" -d '{"action": "mute", "user": "bob", "duration_ms": 600000, "keep_longer": true}'
