name: barrage
description: Client for Barrage, self-hosted messaging for live rooms.
version: 0.0.0
repository: https://github.com/barrage-im/barrage
publish_to: none

environment:
  sdk: ^3.0.0
