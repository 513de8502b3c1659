policies:
  - pattern: "live:*"
    reserved_kinds: [highlight]
    retract_own: true
    spam: [{rule: repeats}, {rule: links, allow: [example.com], action: hold}]
