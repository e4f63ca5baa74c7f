# The targets that people and CI use. The line with `##` above a target is its description, which `make` prints.

.PHONY: help run tidy quick test test-slow test-interop test-loadtest lint lint-files checks verify fix tools tools-interop up down smoke docs chart package \
	bench sizes instructions chaos chaos-short fuzz sim sim-faults explore loadtest billion

CHAOS = $(or $(CARGO_TARGET_DIR),target)/debug/examples/chaos
# The unit tests that start Postgres or Redis have one of these in their names.
WITHOUT_SERVERS = --skip postgres --skip redis --skip conformance::fallback --skip limits::shared
# These tests often wait for servers, so more of them run at once than there are cores. Still more would be no faster.
THREADS = $(or $(RUST_TEST_THREADS),$(shell expr $$(nproc) + 2))
quick test test-slow test-loadtest explore: export RUST_TEST_THREADS := $(THREADS)
# In `test-interop`, that is true only of these. The others get a core each, because a browser or the clients in five
# languages keep several processes busy.
WAITING = dashboards:: https::ids_ outages:: patroni::
# The tests' servers write and sync many small files. In memory, that takes less time, if there is room for 4 GB.
IN_MEMORY = $(shell [ -z "$$TMPDIR" ] && [ "$$(df -k --output=avail /dev/shm 2>/dev/null | tail -1)" -gt 4000000 ] 2>/dev/null && \
	! grep -q ' /dev/shm .*noexec' /proc/mounts && echo TMPDIR=/dev/shm)
CARGO_TEST = $(if $(LONG),TEST_LONG=1,$(IN_MEMORY)) cargo test

## Lists the targets. This is what `make` does without a target.
help:
	@echo 'usage: make TARGET'
	@awk '/^## / { text = substr($$0, 4); next } \
		text != "" && /^[a-z-]+:/ { sub(/:.*/, ""); printf "  %-14s %s\n", $$0, text } \
		{ text = "" }' $(firstword $(MAKEFILE_LIST))

# The example brings in the tests' dependencies. Without them, cargo would choose other features, and compile much again.
## Starts `stint dev` from the tests' unoptimized build. For another command: make run ARGS=demo
run:
	cargo build --bin stint --example chaos
	$(or $(CARGO_TARGET_DIR),target)/debug/stint $(ARGS)

## Checks the rules on files, and the links in the manual. Compiles nearly nothing.
tidy:
	cargo test --quiet -p stint-tidy

## Runs the unit tests that need no servers, and the rules on files. Some of them: make quick ONLY=values::label
quick:
	cargo test --quiet --workspace --exclude stint-loadtest --exclude stint-ids --exclude stint-allocator \
		--lib --example chaos --test reader --test tidy --test stint_allocator -- $(WITHOUT_SERVERS) $(ONLY)

## Installs what is missing, such as Postgres and Redis, and runs all but the slow tests. Any test, slow or not: ONLY=links::  More data: LONG=1
test: tools
	@$(CARGO_TEST) $(if $(ONLY),--tests --quiet -- --nocapture $(ONLY),-- --skip slow::)
	@$(if $(ONLY),:,echo 'All passed. `make test-slow` runs the rest from the same build: more faults, the simulation, and older releases.')

## Runs the tests in modules named `slow`, which `make test` leaves out. Both together are `cargo test`.
test-slow: tools
	@$(CARGO_TEST) --tests -- $(or $(ONLY),slow::)

## Installs Chromium, nginx, PgBouncer, Patroni, Prometheus and other languages, and tests Stint with them. Takes ONLY too.
test-interop: tools-interop
	$(if $(ONLY),,cargo test -p stint-ids)
	$(IN_MEMORY) cargo test --test interop -- $(if $(ONLY),--nocapture $(ONLY),$(WAITING:%=--skip=%))
	$(if $(ONLY),,$(IN_MEMORY) cargo test --test interop -- --test-threads=$(THREADS) $(WAITING))

## Runs the tests of the load tester.
test-loadtest:
	cargo test -p stint-loadtest

## Checks the format, the lints of Rust and scripts, and the dashboards and alerts.
lint: lint-files
	cargo clippy --all-targets -- -D warnings
	cargo clippy --test interop -- -D warnings
	cargo clippy -p stint-loadtest -p stint-ids --all-targets -- -D warnings

## The same without clippy, so it compiles nothing.
lint-files: tools-interop
	cargo fmt --all --check
	.ci/lint
	dashboards/check

## Runs `test-interop` and `test-loadtest`, and checks the Helm chart, the API with Schemathesis, the guides, the packages, and faults.
checks:
	$(MAKE) test-interop
	$(MAKE) test-loadtest
	.ci/chart
	idgen/clients/test/packages
	.ci/api
	.ci/guides
	.ci/package --quick
	$(MAKE) chaos-short

## Checks what must hold before a change is merged: `lint`, `test` and `test-slow` with LONG=1 and 200 seeds, `checks`, the guides to recovery, and `instructions`.
verify:
	$(MAKE) lint
	$(MAKE) test LONG=1
	STINT_SIM_SEEDS=$(or $(SEEDS),200) $(MAKE) test-slow LONG=1
	$(MAKE) checks
	.ci/guides ids total-loss
	$(MAKE) instructions

## Formats the code, and applies the fixes that clippy suggests.
fix:
	cargo clippy --all-targets --fix --allow-dirty --allow-staged
	cargo clippy --test interop --fix --allow-dirty --allow-staged
	cargo clippy -p stint-loadtest -p stint-ids --all-targets --fix --allow-dirty --allow-staged
	cargo fmt --all

## Simulates a cluster of allocators with 200 seeds for safety, 200 for liveness and 40 for order. More: make sim SEEDS=2000
sim:
	STINT_SIM_SEEDS=$(or $(SEEDS),200) cargo test --test sim slow::every_seed_keeps_every_invariant -- --exact --nocapture

## Runs the properties and the simulation with new seeds, and says how to repeat a failure. A given seed: SEED=4711  More runs: SEEDS=2000
explore:
	@.ci/explore $(SEED)

## Checks that the simulation finds bugs, by adding known ones to the allocators one at a time.
sim-faults:
	.ci/sim-faults

## Installs what `make test` needs, or prints the command for that.
tools:
	.ci/tools

## The same for all other tests and checks. Needs Debian.
tools-interop:
	.ci/tools --interop

## Starts a whole fleet with Docker. See compose/README.md.
up:
	compose/up

## Stops that fleet, and keeps its data.
down:
	compose/down

## Starts a separate fleet with Docker, breaks each part of it, and checks what users would notice.
smoke:
	compose/smoke

## Runs each load scenario for a few seconds against a new node, and checks every response.
loadtest:
	.ci/loadtest

## Generates docs/openapi.json, and commands.md, metrics.md and the tables of configuration.md in docs/reference/.
docs:
	STINT_WRITE_DOCS=1 cargo test --quiet --test it the_generated_documents_are_up_to_date

## Makes the packages of the crates, builds the program and a user of the Rust client from them, and runs both.
package:
	.ci/package

## Copies the dashboards and alert rules into the Helm chart.
chart:
	rm -rf compose/kubernetes/chart/files
	install -D -m 644 -t compose/kubernetes/chart/files dashboards/*.json
	install -D -m 644 -t compose/kubernetes/chart/files/rules dashboards/rules/*.yml

## Measures Stint next to nginx, PostgreSQL and Redis, with 10,000 links and with SIZE (a million). Takes 90 minutes.
bench:
	loadtest/bench/run

## Measures the memory and disk space that a link, its clicks and a connection take, also with the largest statistics. Takes ten minutes after the build.
sizes: tools
	cargo build --release --bin stint
	python3 -B loadtest/bench/sizes.py $(or $(CARGO_TARGET_DIR),target)/release/stint
	python3 -B loadtest/bench/large_rows.py $(or $(CARGO_TARGET_DIR),target)/release/stint

## Checks that redirects, creates, IDs and codes don't need more instructions than before.
instructions:
	.ci/instructions

## Breaks real clusters under load, and lets an operator act at random. Takes half an hour. One schedule: ARGS='--seed 7'
chaos: tools-interop
	cargo build --bin stint --example chaos
	$(CHAOS) $(ARGS)

## The same with each fault once, and one short schedule. Takes about 3 minutes.
chaos-short: tools-interop
	cargo build --bin stint --example chaos
	$(CHAOS) --short

## Gets a billion IDs through all clients and from two clusters while nodes and allocators fail, and checks each one. Takes a few minutes.
billion: tools-interop
	STINT_TEST_IDS=1000000000 cargo test --test interop id_faults -- --nocapture

## Fuzzes the decoders, each for a minute.
fuzz:
	.ci/fuzz
