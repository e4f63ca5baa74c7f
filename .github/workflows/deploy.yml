# Deploys a commit of main to the production host, after the workflows `verify` and `image` have both succeeded for it.
# If you start this workflow by hand, it deploys any commit that has an image, for example to go back to an older one.
#
# Settings in the environment `production`, which can have reviewers:
#   variables  DEPLOY_HOST (without it, nothing is deployed), DEPLOY_PORT (22), DEPLOY_USER
#              DEPLOY_DIR: the directory of the repository on the host (/opt/stint)
#              PUBLIC_URL: if set, the host requests this address at the end, and rolls back if there is no response. Then
#              this workflow requests it too
#   secrets    DEPLOY_KEY: a private SSH key that is only used for this
#              DEPLOY_KNOWN_HOSTS: the output of `ssh-keyscan`, after you have compared it with the host's keys
# docs/running/deploy-from-github.md explains how to prepare the host.
name: deploy
on:
  workflow_run:
    workflows: [verify, image]
    types: [completed]
    branches: [main]
  workflow_dispatch:
    inputs:
      commit:
        description: Commit of main whose image to deploy (40 hexadecimal digits)
        required: true
permissions: {}
env:
  # In a private repository, attestations need GitHub Enterprise Cloud: see docs/reference/releases.md.
  ATTESTED: ${{ !github.event.repository.private || vars.ATTESTATIONS == 'true' }}
defaults:
  run:
    shell: bash

jobs:
  ready:
    if: github.event_name == 'workflow_dispatch' || (github.event.workflow_run.conclusion == 'success' && github.event.workflow_run.event == 'push')
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    permissions:
      actions: read
      contents: read
    outputs:
      commit: ${{ steps.look.outputs.commit }}
    steps:
      - id: look
        env:
          GH_TOKEN: ${{ github.token }}
          # This is untrusted input, so it must not be inserted into the script itself.
          COMMIT: ${{ inputs.commit || github.event.workflow_run.head_sha }}
        run: |
          [[ "$COMMIT" =~ ^[0-9a-f]{40}$ ]] || { echo "::error::$COMMIT is not a full commit hash"; exit 1; }
          for workflow in verify image; do
            runs=$(gh api "repos/$GITHUB_REPOSITORY/actions/workflows/$workflow.yml/runs?head_sha=$COMMIT&branch=main&event=push&status=success" --jq .total_count)
            if [ "$runs" -eq 0 ]; then
              echo "the workflow $workflow has not succeeded for $COMMIT yet" | tee -a "$GITHUB_STEP_SUMMARY"
              [ "$GITHUB_EVENT_NAME" != workflow_dispatch ] || exit 1
              exit 0
            fi
          done
          # If two commits are pushed at nearly the same time, the older one may be ready last.
          newest=$(gh api "repos/$GITHUB_REPOSITORY/commits/main" --jq .sha)
          if [ "$GITHUB_EVENT_NAME" != workflow_dispatch ] && [ "$COMMIT" != "$newest" ]; then
            echo "main has the newer commit $newest, which is deployed when its workflows have succeeded" | tee -a "$GITHUB_STEP_SUMMARY"
            exit 0
          fi
          echo "commit=$COMMIT" >>"$GITHUB_OUTPUT"

  production:
    needs: ready
    if: needs.ready.outputs.commit != ''
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    environment: production
    # One deployment at a time. A running one is never cancelled.
    concurrency:
      group: production
      cancel-in-progress: false
    permissions:
      attestations: read
      contents: read
      packages: read
    env:
      HOST: ${{ vars.DEPLOY_HOST }}
      PORT: ${{ vars.DEPLOY_PORT || '22' }}
      TARGET_USER: ${{ vars.DEPLOY_USER }}
      DIRECTORY: ${{ vars.DEPLOY_DIR || '/opt/stint' }}
      PUBLIC_URL: ${{ vars.PUBLIC_URL }}
    steps:
      - if: env.HOST == ''
        run: echo 'The variable DEPLOY_HOST of the environment production is not set, so nothing was deployed' | tee -a "$GITHUB_STEP_SUMMARY"
      # While this job waited for a reviewer or another deployment, a newer commit may have been deployed.
      - if: env.HOST != '' && github.event_name != 'workflow_dispatch'
        id: main
        name: Check that main has no newer commit
        env:
          COMMIT: ${{ needs.ready.outputs.commit }}
          GH_TOKEN: ${{ github.token }}
        run: |
          newest=$(gh api "repos/$GITHUB_REPOSITORY/commits/main" --jq .sha)
          if [ "$COMMIT" != "$newest" ]; then
            echo "$COMMIT was not deployed, because main has the newer commit $newest" | tee -a "$GITHUB_STEP_SUMMARY"
            echo outdated=yes >>"$GITHUB_OUTPUT"
          fi
      # The script always comes from the newest main, even if an older commit is deployed.
      - if: env.HOST != '' && steps.main.outputs.outdated == ''
        uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          ref: main
          sparse-checkout: .github/deploy
          persist-credentials: false
      - if: env.HOST != '' && steps.main.outputs.outdated == ''
        uses: docker/login-action@4907a6ddec9925e35a0a9e82d7399ccc52663121 # v4.1.0
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ secrets.GITHUB_TOKEN }}
      - if: env.HOST != '' && steps.main.outputs.outdated == ''
        id: image
        name: Find the image, and check that this repository's workflow built it
        env:
          COMMIT: ${{ needs.ready.outputs.commit }}
          GH_TOKEN: ${{ github.token }}
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}
          digest=$(docker buildx imagetools inspect "$image:sha-$COMMIT" --format '{{ .Manifest.Digest }}')
          if [ "$ATTESTED" = false ]; then
            echo "::notice::this private repository has no attestations, so the tag sha-$COMMIT is trusted without one"
          else
            gh attestation verify "oci://$image@$digest" --repo "$GITHUB_REPOSITORY" --signer-workflow "$GITHUB_REPOSITORY/.github/workflows/image.yml"
          fi
          echo "name=$image@$digest" >>"$GITHUB_OUTPUT"
      - if: env.HOST != '' && steps.main.outputs.outdated == ''
        name: Deploy the image
        env:
          DEPLOY_KEY: ${{ secrets.DEPLOY_KEY }}
          KNOWN_HOSTS: ${{ secrets.DEPLOY_KNOWN_HOSTS }}
          IMAGE: ${{ steps.image.outputs.name }}
        run: |
          if [ -z "$DEPLOY_KEY" ] || [ -z "$KNOWN_HOSTS" ]; then
            echo '::error::the secrets DEPLOY_KEY and DEPLOY_KNOWN_HOSTS of the environment production are not set'
            exit 1
          fi
          umask 077
          mkdir -p "$RUNNER_TEMP/ssh"
          trap 'rm -rf "$RUNNER_TEMP/ssh"' EXIT
          printf '%s\n' "$DEPLOY_KEY" >"$RUNNER_TEMP/ssh/key"
          printf '%s\n' "$KNOWN_HOSTS" >"$RUNNER_TEMP/ssh/known_hosts"
          code=0
          ssh -i "$RUNNER_TEMP/ssh/key" -p "$PORT" -o IdentitiesOnly=yes -o BatchMode=yes -o ConnectTimeout=20 \
            -o ServerAliveInterval=15 -o StrictHostKeyChecking=yes -o UserKnownHostsFile="$RUNNER_TEMP/ssh/known_hosts" \
            "$TARGET_USER@$HOST" "cd ${DIRECTORY@Q}/compose && STINT_CHECK_URL=${PUBLIC_URL@Q} sh -s -- ${IMAGE@Q}" \
            <.github/deploy/roll-out 2>&1 | tee "$RUNNER_TEMP/log" || code=$?
          # The last line contains the result, or the reason for a failure.
          tail -1 "$RUNNER_TEMP/log" >>"$GITHUB_STEP_SUMMARY"
          exit "$code"
      # The host has already checked this address, and would have rolled back. This check comes from outside its
      # network.
      - if: env.HOST != '' && steps.main.outputs.outdated == '' && env.PUBLIC_URL != ''
        name: Check the public address from outside
        run: curl --fail --silent --show-error --retry 5 --retry-all-errors --max-time 10 "$PUBLIC_URL/health"
