# Posts the plan of a pull request as a comment. Copy this file to .github/workflows in the fleet's
# repository, and set the variable BARRAGE_IMAGE to the image that the controller runs.
# For a private registry, add a step with docker login.
name: fleet plan

on:
  pull_request:
    paths: [fleet/fleet.yaml]

permissions:
  contents: read
  pull-requests: write

concurrency:
  group: fleet-plan-${{ github.event.number }}
  cancel-in-progress: true

jobs:
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    env:
      GH_TOKEN: ${{ github.token }}
      IMAGE: ${{ vars.BARRAGE_IMAGE }}
      NUMBER: ${{ github.event.number }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # With --repo, a changed git.url cannot send the token to another server.
      - name: Plan
        run: |
          mkdir "$RUNNER_TEMP/git"
          printf x-access-token > "$RUNNER_TEMP/git/username"
          printf %s "$GH_TOKEN" > "$RUNNER_TEMP/git/password"
          git show HEAD:fleet/fleet.yaml > "$RUNNER_TEMP/fleet.yaml"
          docker run --rm -v "$RUNNER_TEMP/fleet.yaml:/fleet.yaml:ro" -v "$RUNNER_TEMP/git:/git:ro" "$IMAGE" \
            fleet plan /fleet.yaml -o markdown --git-credentials /git \
            --repo "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git" > "$RUNNER_TEMP/plan.md"
      - name: Comment
        if: ${{ !cancelled() }}
        run: gh pr comment "$NUMBER" --body-file "$RUNNER_TEMP/plan.md" --edit-last --create-if-none
