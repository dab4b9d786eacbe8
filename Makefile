# Development tasks, also used by CI. Requires GNU Make and Python 3.11 or later.

.DEFAULT_GOAL := help
.NOTPARALLEL:
.DELETE_ON_ERROR:

PYTHON ?= python3
VENV ?= .venv
# Number of parallel test processes.
WORKERS ?= 2
# Extra arguments for the command that a target runs, for example: make demo ARGS=--once
ARGS ?=
SEED ?= 1
STEPS ?= 100000
TIME ?= 30m

# Always cache bytecode. Otherwise every subprocess that a test starts recompiles the package.
export PYTHONDONTWRITEBYTECODE :=

BIN := $(VENV)/bin
PYTEST := $(BIN)/python -m pytest
# Work stealing keeps all workers busy to the end, although a few tests take far longer than the rest.
PARALLEL := --numprocesses=$(WORKERS) --dist=worksteal $(if $(CI),--durations=25)
# A test that runs at low priority may get no CPU time for minutes.
BATCH_TIMEOUT := --timeout=1500
PROTOCOL_TESTS := tests/protocol tests/conformance/vectors
# What `make test` runs. Each test file declares its marks; pyproject.toml explains them.
QUICK := quick and not (slow or batch or long or all_parts)
# Every test that CI runs is one of these two.
BATCH := batch and not asyncio and not long
REALTIME := (asyncio or not batch) and not long

EVERYDAY_TARGETS := demo run test check format translations docs test-all bench clean
DESCRIBE_TARGETS := sed -n 's/^\([a-z0-9-]*\):.*\#\# \(.*\)/  make \1 \t\2/p' $(firstword $(MAKEFILE_LIST)) | expand -t 28

.PHONY: help
help:
	@echo 'Everyday targets:'
	@for target in $(EVERYDAY_TARGETS); do $(DESCRIBE_TARGETS) | grep "^  make $$target "; done
	@printf '\nOther targets:\n'
	@$(DESCRIBE_TARGETS) | grep -v $(foreach target,$(EVERYDAY_TARGETS),-e '^  make $(target) ')

# Setup

.PHONY: venv
venv: $(VENV)/installed-test $(VENV)/installed-dev ## create .venv with coopnode and the development tools

# The suffix is `runtime` or the name of an extra. Each stamp is a copy of the setup.cfg that was installed, so a
# changed modification time alone does not reinstall anything. Modules are compiled when first imported, which
# saves time and disk space because most are never used. `runtime` may run a real shop, so its hashes are checked.
$(VENV)/installed-%: setup.cfg
	@if cmp -s setup.cfg $@ && $(BIN)/python -c 'import coopnode' 2>/dev/null; then touch $@; exit 0; fi; \
	fail() { echo "$$1" >&2; exit 1; }; \
	check_version='import sys; sys.exit(sys.version_info < (3, 11))'; \
	if ! $(BIN)/python -c "$$check_version" 2>/dev/null || ! $(BIN)/python -m pip --version >/dev/null 2>&1; then \
		command -v '$(PYTHON)' >/dev/null || fail "'$(PYTHON)' not found. Install Python 3.11 or later, or select one: make PYTHON=python3.12"; \
		$(PYTHON) -c "$$check_version" || fail "coopnode requires Python 3.11 or later, but '$(PYTHON)' is $$($(PYTHON) --version 2>&1). Select a newer one: make PYTHON=python3.12"; \
		$(PYTHON) -c 'import ensurepip, venv' 2>/dev/null || fail "'$(PYTHON)' cannot create virtual environments. On Debian and Ubuntu: apt install python3-venv"; \
		echo "Creating $(VENV) with $$($(PYTHON) --version)."; \
		$(PYTHON) -m venv --clear $(VENV) || fail "Could not create the virtual environment $(VENV)."; \
	fi; \
	echo "Installing coopnode and its $* dependencies in $(VENV)."; \
	install() { $(BIN)/python -m pip install --quiet --disable-pip-version-check --no-input --no-compile "$$@"; }; \
	if [ $* = runtime ]; then \
		install --require-hashes -r requirements.lock -r requirements/build.lock && install --no-index --no-build-isolation --editable .; \
	else install --editable '.[$*]'; fi >$(VENV)/pip.log 2>&1 \
		|| { cat $(VENV)/pip.log >&2; fail "Installation failed; see the output of pip above. It requires network access."; }; \
	cp setup.cfg $@

# Running

.PHONY: demo
demo: $(VENV)/installed-runtime ## run a local co-op of five shops until Ctrl-C (ARGS=--once checks it and exits)
	@$(BIN)/coopnode demo $(ARGS)

.PHONY: run
run: $(VENV)/installed-runtime ## run your own node (ARGS='--port 8421')
	@$(BIN)/coopnode run $(ARGS)

# Checks that CI runs

.PHONY: test
test: $(VENV)/installed-test ## quick tests of every part, and an order between real nodes (a few minutes)
	$(PYTEST) $(PARALLEL) --files-marked=quick -m '$(QUICK)' $(ARGS)

.PHONY: check
check: lint typecheck ## run the linters and the type checker

# Tests of real processes mostly wait. The batch tests use that idle time, at a priority too low to delay them.
.PHONY: test-all
test-all: venv ## the tests that `make test` leaves out, including protocol coverage (up to an hour)
	@mkdir -p build
	@nice -n 15 $(MAKE) --no-print-directory coverage test-node-batch test-batch >build/test-batch.log 2>&1 & \
	$(MAKE) --no-print-directory --keep-going test-node test-realtime test-stories test-wheel; status=$$?; \
	wait $$! || status=$$?; cat build/test-batch.log; exit $$status

.PHONY: test-realtime
test-realtime: venv ## the tests that may use real timers, sockets or processes
	$(PYTEST) $(PARALLEL) -m '$(REALTIME) and not standalone and not ($(QUICK))' $(PROTOCOL_TESTS:%=--ignore=%) $(ARGS)

.PHONY: test-batch
test-batch: venv ## the slow tests that only compute
	$(PYTEST) $(PARALLEL) $(BATCH_TIMEOUT) --files-marked=batch -m '$(BATCH) and not standalone' $(ARGS)

STANDALONE_PYTEST = .ci/without-shop "$(abspath $(BIN))/python" -m pytest -o cache_dir="$(CURDIR)/.pytest_cache/$@"

.PHONY: test-node
test-node: venv ## the node's real-time tests and the README's example, without the shop and the modules
	$(STANDALONE_PYTEST) $(PARALLEL) -m '$(REALTIME) and not all_parts' tests/e2e/test_readme.py tests/node $(ARGS)

.PHONY: test-node-batch
test-node-batch: venv ## the node's batch tests, without the shop and the modules
	$(STANDALONE_PYTEST) $(PARALLEL) $(BATCH_TIMEOUT) -m '$(BATCH) and not all_parts' tests/node $(ARGS)

.PHONY: test-stories
test-stories: venv ## buy and sell on PostgreSQL and as a hosted member
	$(PYTEST) $(PARALLEL) --postgresql tests/e2e/test_checkout.py tests/browser/test_company_story.py $(ARGS)
	$(PYTEST) $(PARALLEL) --hosted tests/shop/orders/test_admin.py tests/shop/invoices/test_admin.py \
		tests/modules/rfqs/test_buy_again.py $(ARGS)

.PHONY: test-wheel
test-wheel: ## rehearse `make release` in build/wheel
	@$(PYTHON) -m tests.tools.release build/wheel

.PHONY: lint
lint: venv ## check style, formatting and import contracts
	$(BIN)/ruff check --quiet .
	$(BIN)/ruff format --quiet --check .
	$(BIN)/lint-imports --no-cache

.PHONY: typecheck
typecheck: venv ## run mypy in strict mode
	$(BIN)/mypy --no-error-summary

# The heaviest protocol tests are marked `batch`, so that they run without the cost of tracing.
.PHONY: coverage
coverage: venv ## run the protocol tests and require 100% branch coverage of coopnode/protocol
	@mkdir -p build/coverage
	@$(BIN)/coverage erase
	$(BIN)/coverage run -m pytest $(PARALLEL) $(BATCH_TIMEOUT) -m 'not batch and not long' $(PROTOCOL_TESTS)
	@$(BIN)/coverage combine --quiet
	$(BIN)/coverage report

.PHONY: docs
docs: $(VENV)/installed-docs ## build the documentation site; warnings are errors
	$(BIN)/mkdocs build --strict $(ARGS)

# Further checks

.PHONY: test-e2e
test-e2e: venv ## only the tests that start node processes
	$(PYTEST) -m e2e $(ARGS)

.PHONY: test-system
test-system: venv ## real nodes through trade, votes and accidents in a random world (SEED=1 or 1-20), upgrades and a month end
	$(PYTEST) tests/system/test_month_end.py
	$(BIN)/python -m tests.system --seeds $(SEED) $(ARGS)
	$(BIN)/python -m tests.system --upgrade --seeds $(SEED) $(ARGS)
	$(BIN)/python -m tests.system --from-previous --seeds $(SEED) $(ARGS)

.PHONY: test-long
test-long: venv ## large simulations and exhaustive variants of unit tests (a quarter of an hour)
	$(PYTEST) -m long $(ARGS)

.PHONY: test-postgres
test-postgres: venv ## the unit, end-to-end and browser tests on PostgreSQL (an hour and a half)
	$(PYTEST) $(PARALLEL) --postgresql -m 'not long' tests/common tests/node tests/shop tests/modules tests/e2e tests/browser $(ARGS)

.PHONY: test-hosted
test-hosted: venv ## the admin's tests as a hosted member (five minutes)
	$(PYTEST) $(PARALLEL) --hosted --files-marked=also_hosted -m 'also_hosted and not long' $(ARGS)

.PHONY: test-image
test-image: venv ## build and smoke-test the container image (requires root, debootstrap and buildah)
	$(BIN)/python -m tests.tools.container_image $(ARGS)

.PHONY: vectors-check
vectors-check: venv ## fail if a test vector would change
	$(BIN)/python -m tests.conformance.vectors.generate --check

.PHONY: conformance
conformance: $(VENV)/installed-runtime ## check any running node against the core specification (ARGS=--help)
	@$(BIN)/python -m tests.conformance.live $(ARGS)

.PHONY: model-check
model-check: venv ## model-check the consensus rules (a minute; requires spin and gcc)
	$(BIN)/python -m tests.conformance.model_check

.PHONY: fuzz-api
fuzz-api: venv ## fuzz the HTTP API from its OpenAPI document (ARGS='--max-examples 2000')
	$(BIN)/python -m tests.fuzz.api $(ARGS)

.PHONY: mutation-protocol
mutation-protocol: venv ## check that the simulator detects bugs inserted into the protocol (ARGS='--only session')
	$(BIN)/python -m tests.mutation.protocol --workers $(WORKERS) --json build/mutation-protocol.json $(ARGS)

.PHONY: mutation-defenses
mutation-defenses: venv ## check that disabling a defense of the threat model fails its tests (ARGS='--only images')
	$(BIN)/python -m tests.mutation.defenses --workers $(WORKERS) --json build/mutation-defenses.json $(ARGS)

.PHONY: faults
faults: venv ## run all fault injection and fuzzing suites (TIME=30m)
	$(BIN)/python -m tests.faults --time $(TIME) $(ARGS)

.PHONY: faults-consensus
faults-consensus: venv ## search 100,000 runs with Byzantine faults for conflicting final blocks (ARGS='--runs 5000')
	$(BIN)/python -m tests.faults.consensus $(ARGS)

.PHONY: faults-orders
faults-orders: venv ## place orders under crashes, message loss and restores (STEPS=100000)
	$(BIN)/python -m tests.faults.orders --steps $(STEPS) $(ARGS)

.PHONY: bench
bench: venv ## run the main benchmarks; results go to build/bench/
	@mkdir -p build/bench
	$(BIN)/python -m benchmarks $(ARGS)

.PHONY: simulations
simulations: venv ## run the network simulations with up to 10,000 nodes (half an hour)
	@for scenario in 'single --nodes 100' 'many --nodes 100' 'burst --nodes 100' \
		'crash --nodes 1000 --share 0.3' 'crash --nodes 1000 --share 0.5' 'crash --nodes 1000 --share 0.8' \
		'crash --nodes 1000 --share 0.9' 'crash --nodes 1000 --share 0.95' 'byzantine --nodes 300' \
		'on-path --nodes 100' 'relays' \
		'partition --nodes 100 --minutes 60' 'anti-entropy --nodes 1000' 'reconnect --nodes 10002 --stored-heads 10000' \
		'cost --nodes 200 --members 5000' 'random --nodes 10000 --items 20 --warmup-items 20'; do \
		echo "== $$scenario =="; $(BIN)/python -m benchmarks.simulator --seed 7 --scenario $$scenario $(ARGS) || exit 1; \
	done

# Maintenance

.PHONY: format
format: venv ## format the code and apply automatic lint fixes
	$(BIN)/ruff format --quiet .
	$(BIN)/ruff check --quiet --fix .
	$(BIN)/ruff format --quiet .

.PHONY: translations
translations: venv ## update and compile the message catalogs
	$(BIN)/python -m tests.tools.translations

.PHONY: vectors
vectors: venv ## regenerate protocol/vectors/; a changed vector is a protocol change
	$(BIN)/python -m tests.conformance.vectors.generate

COMPILE_LOCK := $(BIN)/uv pip compile --quiet --upgrade --universal --python-version 3.11 --generate-hashes --no-header --no-annotate

.PHONY: lock
lock: venv ## upgrade the lock files and regenerate the list of dependencies
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check uv
	$(COMPILE_LOCK) setup.cfg --output-file requirements.lock
	echo setuptools | $(COMPILE_LOCK) - --output-file requirements/build.lock
	for extra in https planner postgresql s3 stripe upnp; do \
		$(COMPILE_LOCK) setup.cfg --extra $$extra --constraint requirements.lock --output-file requirements/$$extra.lock \
			$$(sed -n 's/^\([a-z0-9.-]*\)==.*/--no-emit-package \1/p' requirements.lock) || exit 1; \
	done
	$(BIN)/python -m tests.tools.dependencies

.PHONY: release
release: ## build and try the sdist and wheel; write them to dist/ with a bill of materials and checksums
	@test -z "$$(git status --porcelain)" || { echo 'Commit your changes first: a release is built from one commit.' >&2; exit 1; }
	@$(PYTHON) -m tests.tools.release dist

.PHONY: clean
clean: ## remove build output and caches, but not .venv
	@rm -rf build dist .coverage .coverage.* .hypothesis .mypy_cache .pytest_cache .ruff_cache *.egg-info
	@find coopnode tests benchmarks -name __pycache__ -type d -prune -exec rm -rf {} + 2>/dev/null || true
