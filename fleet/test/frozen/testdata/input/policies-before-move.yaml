policies:
  - pattern: "live:moved"
    spam: [{rule: links, action: hold}]
  - pattern: "live:*"
    retain_messages: 5000
    moderators: [mia]
    reserved_kinds: [paid]
    retract_own: true
    flush_window: short
    spam: [{rule: links, allow: [example.com], action: hold}]
  - pattern: "video:*"
    track: public
  - pattern: "trimmed"
    retain_messages: 2
