# make demo     pkcs11-tool and NGINX use a key in a KMS, all in the folder .demo (CHECK=1: verify and exit)
# make test     lint, build and the quick tests, as continuous integration runs them (TEST=Suite or TEST=path.py: only that)
# make test-all also the slow tests, in shards (SHARD=nginx: only that one; RESUME=1: those that have not passed); needs root
# make packaging-tests  installs, upgrades and removes the packages, and tests images and stacks; needs root
# make soak     the long tests, or one of them (TEST=fuzz)
# make bench    NGINX with a key in the KMS beside a key file and SoftHSM; kmsd and the module beside their alternatives
# make growth   what commands and queries cost with up to 100,000 keys and a million audit records
# make products module, kmsd and kmsctl, in .build/release
# make client   the products without kmsd, for any other KMS; then use make install-client
# make provider only OpenSSL's provider, for another OpenSSL (OPENSSL_PREFIX=/opt/openssl-4); needs no Swift
# make arm64    cross-compile everything for arm64, and test it under qemu; needs root and Linux 6.7
# make reproducible  build module, provider and kmsctl a second time, and compare

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.NOTPARALLEL:

SWIFT ?= swift
# SwiftPM's build system: native or swiftbuild.
export BUILD_SYSTEM ?= native
PYTHON ?= python3
MICROMAMBA ?= micromamba
BUILT := .build/release
# The unoptimized build of `make demo` and `make test`.
QUICK := .build-quick/debug
GROWTH_KEYS ?= 100000
GROWTH_RECORDS ?= 1000000
# Tests wait about half of their time.
TEST_PROCESSES ?= $(shell echo $$((2 * $$(nproc) + 1)))
PARALLEL = --numprocesses=$(TEST_PROCESSES) --dist=loadfile
CONDA_PROGRAMS := actionlint-1.7.12 vault-2.0.1 openssl-3.0.2 openssl-3.0.13 openssl-3.2.1 openssl-3.5.9 openssl-4.0.1 \
	libcurl-7.76.1 libcurl-7.81.0 libcurl-8.4.0 libcurl-8.12.1 nginx-1.29.2 nginx-1.30.0
SHARDS = $(shell sed -n 's/^\[\[\(.*\)\]\]$$/\1/p' Tests/Integration/shards.toml | uniq)
# These run the Swift tests, too.
QUICK_SHARDS := old-openssl debian-testing
CHOSEN_SHARDS = $(or $(SHARD),unit $(SHARDS))
UNKNOWN_SHARDS = $(filter-out unit $(SHARDS),$(SHARD))
# Otherwise make would accept these, and then run everything.
MISSPELLED := $(strip $(foreach name,shard shards SHARDS resume test only,$(if $(findstring command,$(origin $(name))),$(name))))
$(if $(MISSPELLED),$(error There is no variable $(MISSPELLED). Set SHARD, RESUME, TEST or ONLY, in upper case))
BENCH_PROGRAMS := load request sign listing handshakes quic_handshakes distance
SWIFT_FILES := Sources Tests Benchmarks/shortcuts Package.swift
MAN := docs/man

.PHONY: help swift packages test-packages test-all-packages lint-packages products nginx-module provider build lint lint-swift format man reference pictures venv venv-all \
	client conda-programs privileges unit-tests integration-tests roots whole-tests dsm-tests test test-all sanitizer-build \
	demo clean debian13 debian-testing tsan-build asan-build openssl4-build soak bench \
	bench-packages bench-programs bench-shortcuts growth arm64 reproducible packaging-tests shards-check python quick-products quick-build

help:
	@sed -n 's/^# \(make .*\)/\1/p' $(MAKEFILE_LIST)
	@echo 'Also: build quick-products lint format man pictures venv venv-all conda-programs clean unit-tests integration-tests'
	@echo 'Shards: unit $(SHARDS)'

swift:
	@.ci/require-swift

python:
	@! command -v $(PYTHON) >/dev/null || $(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' || \
		{ echo "The tests need Python 3.11 or newer, and this is $$($(PYTHON) --version). Set PYTHON, or use Debian 12 or 13." >&2; exit 1; }

packages:
	@.ci/packages

# Also the programs that `make test` runs, and those of `make test-all`.
test-packages:
	@.ci/packages lint tests

test-all-packages:
	@.ci/packages lint tests slow-tests

# What `make lint` needs beside the Python environment.
lint-packages:
	@.ci/packages lint

# And what the benchmarks compare with.
bench-packages:
	@.ci/packages bench

# What users get. `build` adds the tests, with the same flags, so that one release build serves everything.
products: swift packages nginx-module
	@echo '== Building module, kmsd and kmsctl (the first time takes some minutes)'
	@.ci/build release

# The NGINX module uses the core that Swift leaves idle at times.
client: swift
	@.ci/packages client
	@echo '== Building module, provider and kmsctl (the first time takes some minutes)'
	@nice -n 19 $(NGINX_MODULE) & for product in kms_pkcs11 kms_openssl kmsctl; do .ci/build release --product $$product; done; wait $$!

# In .build/nginx/VERSION. Exit code 69: this system has no headers of NGINX, and the other products do not need them.
NGINX_MODULE = Sources/NginxModule/build .build/nginx >/dev/null || [ $$? -eq 69 ]
nginx-module: packages
	@$(NGINX_MODULE)

# For the OpenSSL below OPENSSL_PREFIX, or for the compiler's own. The link options are those of Package.swift.
PROVIDER ?= .build/provider/kms_openssl.so
provider:
	@flags=(); prefix='$(OPENSSL_PREFIX)'; \
	if [ -n "$$prefix" ]; then \
		prefix=$$(realpath -m "$$prefix"); \
		for lib in "$$prefix"/lib64 "$$prefix"/lib/*-linux-gnu "$$prefix"/lib; do [ ! -e "$$lib/libcrypto.so" ] || break; done; \
		[ -e "$$lib/libcrypto.so" ] && [ -e "$$prefix/include/openssl/core.h" ] || { echo "$$prefix has no OpenSSL 3 or" \
			'newer: OPENSSL_PREFIX must have include/openssl/core.h and lib/libcrypto.so.' >&2; exit 1; }; \
		flags=(-isystem "$$prefix/include" -L "$$lib" -Xlinker -rpath -Xlinker "$$lib"); \
	fi; \
	mkdir -p "$$(dirname '$(PROVIDER)')"; \
	$(CC) -std=gnu17 -O2 -Wall -Wextra -fPIC $$(grep ^- Sources/NginxModule/hardening.flags) -shared -ISources/Provider/OpenSSLProvider/include \
		"$${flags[@]}" $(CFLAGS) -o '$(PROVIDER)' $(wildcard Sources/Provider/OpenSSLProvider/*.c Sources/Provider/OpenSSLProvider/*/*.c) $(LDFLAGS) -lcrypto -ldl \
		-Wl,--version-script=Sources/Provider/OpenSSLProvider/exports.map,-Bsymbolic,-z,nodelete
	@echo '$(PROVIDER)'

build: swift packages nginx-module
	@echo '== Building module, kmsd, kmsctl and tests (the first time takes some minutes)'
	@.ci/build release --build-tests

quick-products: swift packages
	@.ci/build quick

quick-build: swift packages
	@.ci/build quick --build-tests

# Swift's formatter for all Swift files; ruff, mypy and shellcheck for what is not in .ci/lint-exempt; the types of the
# console's modules.
lint: lint-packages venv lint-swift
	@echo '== Checking the sources'
	.ci/lint check
	tsc --project Sources/kmsd/CConsole/Files/jsconfig.json

lint-swift:
	@if [ -z "$$(.ci/require-swift)" ]; then $(SWIFT) format lint --strict --recursive $(SWIFT_FILES); \
	else echo 'The format of the Swift files is not checked, because each version of Swift formats differently.'; fi

format: venv
	$(SWIFT) format --in-place --recursive $(SWIFT_FILES)
	.ci/lint format

# The manual pages are pages of the documentation in another form. A test tells when they are out of date.
man: venv
	"$$(.venv/bin/python -c 'import pypandoc; print(pypandoc.get_pandoc_path())')" lua docs/man/pages.lua \
		docs $(MAN)

# Run this after a change to a command's help.
reference: quick-products
	$(PYTHON) docs/man/commands.py $(QUICK)/kmsctl docs/reference/kmsctl-commands.md
	$(PYTHON) docs/man/commands.py $(QUICK)/kmsd docs/reference/kmsd-commands.md
	@$(MAKE) --no-print-directory man

# The pictures of docs/kms/console.md, from a KMS that is filled for them.
pictures: test-all-packages products venv-all
	PYTHONPATH=Tests/Integration/support .venv/bin/python Tests/Integration/kmsd/console/pictures.py $(BUILT)

venv: .venv/installed
venv-all: .venv/installed-all

.venv/installed: Tests/Integration/requirements.txt
	@echo '== Preparing the Python environment of the integration tests (.venv)'
	@command -v $(PYTHON) >/dev/null || { echo 'python3 is missing: run `make packages`.' >&2; exit 1; }
	$(PYTHON) -m venv --clear .venv
	.venv/bin/pip install --quiet --disable-pip-version-check --no-input -r $<
	@touch $@

.venv/installed-all: Tests/Integration/requirements-slow.txt .venv/installed
	@echo '== Adding the Python packages of the slow tests'
	.venv/bin/pip install --quiet --disable-pip-version-check --no-input -r $< -c Tests/Integration/requirements.txt
	@touch $@

# Programs that Debian lacks, from conda-forge. Only slow tests use them. NAME-1.2.3 is also in .build-conda/NAME-1.2,
# and the last listed version in .build-conda/NAME.
conda-programs: $(CONDA_PROGRAMS:%=.build-conda/%/installed)

.build-conda/kubernetes/installed:
	$(MICROMAMBA) create --yes --quiet --prefix "$$PWD/$(@D)" --override-channels --channel conda-forge \
		etcd kubernetes-client=1.34 kubernetes-server=1.34
	@touch $@

.build-conda/%/installed: CONDA_NAME = $(firstword $(subst -, ,$*))
.build-conda/%/installed:
	@echo '== Installing $* for the slow tests (.build-conda)'
	@command -v $(MICROMAMBA) >/dev/null || { echo 'micromamba is missing. Install it, or set MICROMAMBA.' >&2; exit 1; }
	$(MICROMAMBA) create --yes --quiet --prefix "$$PWD/$(@D)" --override-channels --channel conda-forge $(subst -,=,$*)
	$(if $(filter libcurl,$(CONDA_NAME)),Tests/Integration/support/platforms/extract-libcurl $(@D))
	@ln -sfn $(lastword $(filter $(CONDA_NAME)-%,$(CONDA_PROGRAMS))) .build-conda/$(CONDA_NAME)
	@ln -sfn $* .build-conda/$(basename $*)
	@touch $@

# Debian's packages come first, because apt may replace headers that the build reads. The build leaves a core idle at
# times, which the targets after its "+" take.
test: swift python
ifeq ($(origin TEST),command line)
	@name='$(TEST)'; \
	if [[ $$name =~ ^[[:alnum:].]*Tests(/.*)?$$ && $$name != Tests* ]]; then target=unit-tests; \
	elif [[ $$name = *Tests/Integration* && -e $${name%%::*} ]]; then target=integration-tests; \
	else echo "TEST=$$name is neither a Swift suite, such as HookTests, nor an existing path in Tests/Integration." >&2; exit 1; fi; \
	$(MAKE) --no-print-directory $$target
else
	@.ci/packages lint tests
	@TEST= .ci/test quick-products+nginx-module+venv quick-build+lint integration-tests+unit-tests
endif

test-all: swift python
	$(if $(UNKNOWN_SHARDS),$(error There is no shard $(UNKNOWN_SHARDS). Set SHARD to any of: unit $(SHARDS)))
	@.ci/test privileges test-all-packages venv-all shards-check conda-programs \
		$(if $(filter unit $(QUICK_SHARDS),$(CHOSEN_SHARDS)),build,products)$(if $(SHARD),,+lint+roots)$(if $(filter module,$(CHOSEN_SHARDS)),+sanitizer-build) $(CHOSEN_SHARDS:%=shard-%)

privileges:
	@unshare --mount --net --pid --fork true || { echo 'The slow tests need namespaces and mounts. Run them as root,' \
		'on a machine or in a privileged container. `make test` needs neither.' >&2; exit 1; }

# The quick tier has every test that is not declared slow. TEST runs slow tests, too.
# The shard `unit` has more seeds.
unit-tests: export SITE_EVENT_SEEDS ?= 1
unit-tests: quick-build venv
	@$(if $(TEST),.ci/unit-tests quick --filter '$(TEST)',KMS_QUICK_TESTS=1 .ci/unit-tests quick)

integration-tests: test-packages quick-products nginx-module venv
	@mkdir -p .build-test
	@.ci/confined env KMS_PKCS11_BUILD=$(QUICK) .venv/bin/pytest --junitxml=.build-test/$@.xml $(if $(TEST),'$(TEST)',$(PARALLEL) --quick)

# Tests/Integration/shards.toml defines the shards.
shard-%: privileges test-all-packages products venv-all conda-programs
	@.venv/bin/python Tests/Integration/support/shards.py $* $(PARALLEL) --no-loadscope-reorder $(if $(WHOLE_TABLES),,--short-tables)

shards-check: venv
	@.venv/bin/python Tests/Integration/support/shards.py

shard-unit: build venv
	@.ci/unit-tests release

shard-module: sanitizer-build
shard-openssl4: openssl4-build
$(QUICK_SHARDS:%=shard-%): build
debian13 debian-testing: %: shard-%
dsm-tests: shard-dsm
whole-tests:
	@.ci/soak tables

# The newer Debians. A test that needs a missing one creates it, too.
roots: venv
	@for name in debian13 debian-testing; do Tests/Integration/support/roots/make-root $$name; done

arm64: products venv
	@.ci/packages arm64
	@.ci/arm64/build
	@.ci/arm64/test

demo: swift
	@.ci/prepare-demo
	@KMS_PKCS11_BUILD='$(QUICK)' pkcs11-conf/demo/demo

# The module as a plain library in C hosts, under a sanitizer. The module's own build is not touched.
sanitizer-build: tsan-build asan-build

tsan-build: packages
	@echo '== Building a threaded host with the thread sanitizer'
	.ci/build tsan --product cryptoki-threads

asan-build: packages
	@echo '== Building the bad-input host and the fuzzer with the address sanitizer'
	for host in badinput threads fuzz; do .ci/build asan --product cryptoki-$$host; done

# The products, unoptimized, for the OpenSSL 4 of CONDA_PROGRAMS.
openssl4-build: swift packages .build-conda/openssl-4.0.1/installed
	PKG_CONFIG_PATH=$$PWD/.build-conda/openssl-4.0.1/lib/pkgconfig .ci/build openssl4

soak:
	@.ci/soak $(TEST)

bench-programs: $(BENCH_PROGRAMS:%=.bench/%) .bench/loading

$(BENCH_PROGRAMS:%=.bench/%): .bench/%: Benchmarks/load/%.c Benchmarks/load/common/*.c Benchmarks/load/common/*.h
	@mkdir -p .bench
	$(CC) -O2 -Wall -Wextra -IBenchmarks/load/common -IInclude -o $@ $< Benchmarks/load/common/*.c \
		$(BENCH_LIBRARIES) -lssl -lcrypto -ldl -lpthread

.bench/request: BENCH_LIBRARIES = -lcurl
# A client with OpenSSL 3.0 needs more CPU time for a handshake than NGINX does.
BORINGSSL = /usr/lib/$(shell $(CC) -print-multiarch)/android
.bench/handshakes .bench/quic_handshakes: BENCH_LIBRARIES = -isystem /usr/include/android -L$(BORINGSSL) -Wl,-rpath,$(BORINGSSL)

# Linked with nothing, so that the module brings all that it needs.
.bench/loading: Benchmarks/load/loading.c
	@mkdir -p .bench
	$(CC) -O2 -Wall -Wextra -o $@ $< -ldl

# A whole run writes Benchmarks/RESULTS.md. Benchmarks/README.md explains ONLY, MINUTES and BASELINE.
bench: bench-packages products venv conda-programs .venv-bench/installed bench-programs
	@.venv-bench/bin/python Benchmarks/bench.py --build .build --programs .bench --results Benchmarks/RESULTS.md \
		$${ONLY:+"--only=$$ONLY"} $${MINUTES:+"--minutes=$$MINUTES"} $${BASELINE:+"--baseline=$$BASELINE"}

# The benchmarks start kmsd with the harness of the tests.
bench growth: export PYTHONPATH := Tests/Integration/support

bench-shortcuts: packages
	@.ci/build release --product shortcuts >&2
	@$(BUILT)/shortcuts

# Writes Benchmarks/GROWTH.md. Benchmarks/README.md explains GROWTH_KEYS, GROWTH_RECORDS and BASELINE.
growth: bench-packages products .venv-bench/installed
	.venv-bench/bin/python Benchmarks/growth.py --build .build --keys $(GROWTH_KEYS) --records $(GROWTH_RECORDS) \
		--results Benchmarks/GROWTH.md $${BASELINE:+"--baseline=$$BASELINE"}

.venv-bench/installed: Benchmarks/requirements.txt
	@echo '== Preparing the Python environment of the benchmarks (.venv-bench)'
	$(PYTHON) -m venv --clear .venv-bench
	.venv-bench/bin/pip install --quiet --disable-pip-version-check --no-input -r $<
	@touch $@

reproducible: products
	@.ci/reproducible

# The packages in bare roots of Debian 12 and 13, those for rpm, the archive, and what lintian and rpmlint say.
packaging-tests: products venv-all .build-conda/kubernetes/installed
	@.ci/packages packaging-tests
	.venv/bin/pytest -m 'soak or not soak' --bounds Tests/Integration/delivery/packages Tests/Integration/delivery/container Tests/Integration/delivery/stacks

include pkcs11-conf/packaging/install.mk

clean:
	rm -rf .build .build-arm64 .build-demo .build-quick .build-test .build-conda .build-tsan .build-asan .build-openssl4 .venv .venv-aws .venv-bench .bench .demo .pytest_cache
