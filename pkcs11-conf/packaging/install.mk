# Installation and packaging. The Makefile includes this, and `make help` prints the next lines.
# make image    container images of NGINX with a key in the KMS, and of kmsd, with podman or docker
# make stacks   the AWS stacks that run the first image behind a load balancer, as templates
# make install  module, programs, samples and manual pages (DESTDIR, PREFIX); make uninstall removes them
# make deb      packages for Debian and Ubuntu, in .build/packages; make rpm and make tarball for other systems
# make nginx-deb only the package of the NGINX module, for this release of Debian or Ubuntu; needs no Swift
# make release  all packages, SBOMs, checksums and an apt repository, in .build/dist (GPG_KEY=ID: signed); needs root
# make container-release  the same with podman or docker, without Swift or root

PREFIX ?= /usr/local
CONTAINERS ?= $(shell command -v podman || echo docker)
INSTALL ?= install
# The installed manual has all pages in one folder, because messages name a page without its folder.
MANUAL_FOLDERS := kms|operate|recipes|reference|develop

# The module's place does not follow PREFIX: openssl.cnf and every PKCS#11 program name it in full.
MODULE_DIR := /usr/lib/kms-pkcs11
SAMPLES := $(PREFIX)/share/kms-pkcs11
ZSH_FUNCTIONS ?= $(PREFIX)/share/zsh/site-functions
# The directory that contains OpenSSL's engines-3 and ossl-modules. It replaces Debian's x86-64 path in the samples.
LIBRARIES ?= $(patsubst %/,%,$(dir $(or $(shell PATH=/usr/bin:$$PATH openssl info -modulesdir), \
	$(error Cannot find the modules of OpenSSL: install openssl, or set LIBRARIES))))
IMAGES := pkcs11-conf/container
AWS := pkcs11-conf/aws

# Nothing that changes what a program does: configurations are samples, and units are not where systemd looks. Each part is
# also a package (pkcs11-conf/packaging).
PARTS := kms-pkcs11 kmsctl kmsd kms-openssl-cloudhsm
.PHONY: $(PARTS:%=install-%) install-client uninstall release container-release release-check deb nginx-deb rpm tarball install image-files image stacks
install: check-kmsd install-client install-kmsd
install-client: check-libkms_pkcs11.so check-kmsctl check-libkms_openssl.so $(filter-out install-kmsd,$(PARTS:%=install-%))
	$(INSTALL) -d -m 0755 $(DESTDIR)/etc/kms-pkcs11

check-%:
	@test -e $(BUILT)/$* || { echo '$* is not built: run `make products` first. Without kmsd, run `make client` and' \
		'`make install-client`.' >&2; exit 1; }
	@grep -qa kms_release_build $(BUILT)/$* || { echo '$(BUILT)/$* is not a release build of make. Only that is optimized, hardened,' \
		'and has the workaround for a crash in Swift: run `make products` or `make client`.' >&2; exit 1; }

INSTALL_NOTICES = $(INSTALL) -D -m 0644 -t $(DESTDIR)$(PREFIX)/share/doc/$(@:install-%=%) $(BUILT)/about/$(@:install-%=%)/*

install-kms-pkcs11: check-libkms_pkcs11.so
	$(INSTALL) -D -m 0644 -s $(BUILT)/libkms_pkcs11.so $(DESTDIR)$(MODULE_DIR)/kms_pkcs11.so
	$(INSTALL) -D -m 0755 -t $(DESTDIR)$(SAMPLES) pkcs11-conf/packaging/name-leftovers
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES) pkcs11-conf/kms-pkcs11.conf
	$(call install-text,$(SAMPLES),pkcs11-conf/openssl.cnf pkcs11-conf/openssl-provider.cnf pkcs11-conf/openssl-cloudhsm.cnf)
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES)/nginx pkcs11-conf/nginx/*.conf
	$(INSTALL) -D -m 0755 -t $(DESTDIR)$(SAMPLES)/nginx pkcs11-conf/nginx/nginx
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES)/nginx/module Sources/NginxModule/*.[ch] Sources/NginxModule/{config,hardening.flags}
	$(INSTALL) -m 0755 -t $(DESTDIR)$(SAMPLES)/nginx/module Sources/NginxModule/build
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES)/kubernetes pkcs11-conf/kubernetes/*
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES)/ansible pkcs11-conf/ansible/*.*
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES)/ansible/group_vars pkcs11-conf/ansible/group_vars/*
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES)/haproxy pkcs11-conf/haproxy/*
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES)/p11-kit pkcs11-conf/p11-kit/kms-pkcs11.module
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES)/prometheus pkcs11-conf/prometheus/kms-alerts.yml
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES)/tmpfiles.d pkcs11-conf/tmpfiles.d/kms-pkcs11.conf
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES)/systemd/nginx.service.d \
		pkcs11-conf/systemd/nginx.service.d/kms-pkcs11.conf
	$(call install-text,$(SAMPLES)/doc,docs/*.md docs/*/*.md docs/kmsd-openapi.yaml)
	sed -Ei -e 's#\]\((\.\./)?($(MANUAL_FOLDERS))/#](#g' -e 's#\]\(\.\./([a-z0-9-]+\.)#](\1#g' -e 's#\]\(\.\./\.\./#](../#g' \
		$$(find $(DESTDIR)$(SAMPLES)/doc -name '*.md' -type f)
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES)/doc/console docs/kms/console/*.webp
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES)/Benchmarks Benchmarks/*.md Benchmarks/handshakes.svg
	sed -Ei 's#\(\.\./docs/(($(MANUAL_FOLDERS))/)?#(../doc/#g' $(DESTDIR)$(SAMPLES)/Benchmarks/*.md
	$(call install-text,$(PREFIX)/share/man/man5,docs/man/*.5)
	$(INSTALL_NOTICES)

install-kmsctl: check-kmsctl
	$(INSTALL) -D -m 0755 -s $(BUILT)/kmsctl $(DESTDIR)$(PREFIX)/bin/kmsctl
	ln -sf kmsctl $(DESTDIR)$(PREFIX)/bin/sdkms_agent.sh
	$(INSTALL) -D -m 0755 -t $(DESTDIR)$(PREFIX)/bin pkcs11-conf/agent/sdkms_get_ephemeral_tls_cert.py
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES)/agent pkcs11-conf/agent/agent-hosts.toml
	$(INSTALL) -D -m 0755 -t $(DESTDIR)$(SAMPLES)/alarms pkcs11-conf/alarms/*
	$(INSTALL) -D -m 0755 -t $(DESTDIR)$(SAMPLES)/cluster pkcs11-conf/cluster/snapshot
	$(INSTALL) -m 0644 -t $(DESTDIR)$(SAMPLES)/cluster pkcs11-conf/cluster/snapshot.hcl
	$(call install-text,$(SAMPLES)/systemd,pkcs11-conf/systemd/kms-*)
	$(call install-text,$(PREFIX)/share/man/man1,docs/man/*.1)
	$(call install-completions,kmsctl)
	$(INSTALL_NOTICES)

install-kmsd: check-kmsd
	$(INSTALL) -D -m 0755 -s $(BUILT)/kmsd $(DESTDIR)$(PREFIX)/bin/kmsd
	$(INSTALL) -D -m 0644 -t $(DESTDIR)$(SAMPLES) pkcs11-conf/kmsd.conf
	$(call install-text,$(SAMPLES)/systemd,pkcs11-conf/systemd/kmsd*)
	$(call install-text,$(PREFIX)/share/man/man8,docs/man/*.8)
	$(call install-completions,kmsd)
	$(INSTALL_NOTICES)

install-kms-openssl-cloudhsm: check-libkms_openssl.so
	$(INSTALL) -D -m 0644 -s $(BUILT)/libkms_openssl.so $(DESTDIR)$(MODULE_DIR)/kms_openssl.so
	$(INSTALL) -m 0644 -t $(DESTDIR)$(MODULE_DIR) pkcs11-conf/nginx/provider.nginx
	$(INSTALL_NOTICES)

# Files that name places: those of PREFIX, and the folder in which OpenSSL has its engines and providers.
define install-text
$(INSTALL) -d $(DESTDIR)$(1)
for file in $(2); do \
	sed -e 's|/usr/share/kms-pkcs11|$(SAMPLES)|g' -e 's|/usr/bin/kms|$(PREFIX)/bin/kms|g' \
		-e 's|/usr/lib/x86_64-linux-gnu/|$(LIBRARIES)/|g' $$file >$(DESTDIR)$(1)/$${file##*/}; \
	chmod 0644 $(DESTDIR)$(1)/$${file##*/}; \
done
endef

# Shells only read these scripts, so the first line of bash's must not name a program.
define install-completions
$(INSTALL) -d $(DESTDIR)$(PREFIX)/share/bash-completion/completions $(DESTDIR)$(ZSH_FUNCTIONS) \
	$(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d
$(BUILT)/$(1) --generate-completion-script bash | sed '1{/^#!/d}' \
	>$(DESTDIR)$(PREFIX)/share/bash-completion/completions/$(1)
$(BUILT)/$(1) --generate-completion-script zsh >$(DESTDIR)$(ZSH_FUNCTIONS)/_$(1)
$(BUILT)/$(1) --generate-completion-script fish >$(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d/$(1).fish
endef

# What `make install` wrote. Configurations, keys and kmsd's data stay.
uninstall:
	[ -n '$(DESTDIR)' ] || pkcs11-conf/packaging/name-leftovers
	rm -rf $(DESTDIR)$(MODULE_DIR) $(DESTDIR)$(SAMPLES)
	for folder in $(PARTS:%=$(DESTDIR)$(PREFIX)/share/doc/%); do \
		rm -f $$folder/{libraries.txt,sbom.cdx.json}; [ ! -d $$folder ] || rmdir --ignore-fail-on-non-empty $$folder; \
	done
	rm -f $(DESTDIR)$(PREFIX)/bin/{kmsd,kmsctl,sdkms_agent.sh,sdkms_get_ephemeral_tls_cert.py}
	for page in docs/man/*.[1-8]; do \
		rm -f $(DESTDIR)$(PREFIX)/share/man/man$${page##*.}/$${page##*/}; \
	done
	for program in kmsd kmsctl; do \
		rm -f $(DESTDIR)$(PREFIX)/share/bash-completion/completions/$$program $(DESTDIR)$(ZSH_FUNCTIONS)/_$$program \
			$(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d/$$program.fish; \
	done
	[ ! -d $(DESTDIR)/etc/kms-pkcs11 ] || rmdir --ignore-fail-on-non-empty $(DESTDIR)/etc/kms-pkcs11

# The same files in packages, and in an archive with an install script: in .build/packages.
CHECKSUMS = pkcs11-conf/packaging/checksums "$${PACKAGES:-.build/packages}"
APT_INDEX = pkcs11-conf/packaging/index "$${PACKAGES:-.build/packages}"
deb rpm tarball: products
	@.ci/packages $@
	pkcs11-conf/packaging/build $@
	$(if $(filter deb,$@),pkcs11-conf/packaging/build nginx-deb || [ $$? -eq 69 ])
	$(if $(filter deb,$@),$(APT_INDEX))
	$(CHECKSUMS)

# NGINX only loads a module of its own version, so each release of Debian and Ubuntu needs its own package.
nginx-deb:
	@.ci/packages nginx-deb
	pkcs11-conf/packaging/build $@
	$(APT_INDEX)
	$(CHECKSUMS)

# The last step signs, so that the key never enters a container.
DIST := .build/dist
SIGN = pkcs11-conf/packaging/sign
release: release-check products
	@.ci/packages release
	pkcs11-conf/packaging/release $(DIST)
	@$(SIGN) '$(GPG_KEY)' $(DIST)

container-release: release-check
	CONTAINERS='$(CONTAINERS)' pkcs11-conf/packaging/container/release $(DIST)
	@$(SIGN) '$(GPG_KEY)' $(DIST)

release-check:
	@git diff --quiet HEAD || { echo 'A release is built from a commit. Commit or stash your changes.' >&2; exit 1; }
	@[ -z '$(GPG_KEY)' ] || $(SIGN) '$(GPG_KEY)'

# What the images take from `make install`, beside their Dockerfiles.
# kmsctl is split, because CodeCommit takes at most 6 MB per file.
image-files:
	@echo '== Collecting the files of the images'
	@new=$$(mktemp -d $(IMAGES)/new-XXXXXX) && trap 'rm -rf "$$new"' EXIT && \
	$(MAKE) --silent install DESTDIR="$$PWD/$$new" PREFIX=/usr/local && \
	pack() { tar -C "$$new" --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner -c "$$@"; } && \
	pack .$(MODULE_DIR) ./usr/local/share/{kms-pkcs11/nginx/module,doc/kms-{pkcs11,openssl-cloudhsm}} | xz >"$$new/kms-pkcs11.tar.xz" && \
	pack ./usr/local/{bin,share/doc}/kmsctl | gzip >"$$new/whole" && split -dn 3 "$$new"/{whole,kmsctl.tar.gz.} && \
	pack ./usr/local/{bin,share/doc}/{kmsd,kmsctl} >"$$new/kmsd.tar" && \
	mv "$$new"/*.tar.* $(IMAGES)/nginx && mv "$$new/kmsd.tar" $(IMAGES)/kmsd && uname -m >$(IMAGES)/nginx/architecture

# podman keeps the health check only in images of Docker's format.
PRODUCT_VERSION = $(or $(shell .ci/version),$(error .ci/version has failed))
build-image = BUILDAH_FORMAT=docker $(CONTAINERS) build --tag $(1) --tag $(1):$(PRODUCT_VERSION) \
	--label org.opencontainers.image.version=$(PRODUCT_VERSION)
image: products image-files
	$(call build-image,kms-nginx) $(IMAGES)/nginx
	$(call build-image,kmsd) $(IMAGES)/kmsd

# The templates are in pkcs11-conf/aws/cdk.out. This needs neither npm nor AWS.
stacks: lint-packages products image-files venv .venv-aws/installed
	@echo '== Making and checking the AWS stacks'
	$(AWS)/libraries .venv/bin/pip
	cd $(AWS) && tsc && CDK_OUTDIR=cdk.out node build/bin/app.js
	.venv-aws/bin/cfn-lint --ignore-checks W3005 --template $(AWS)/cdk.out/*.template.json

.venv-aws/installed: Tests/Integration/delivery/stacks/requirements.txt
	@echo '== Preparing the Python environment that checks the AWS stacks (.venv-aws)'
	$(PYTHON) -m venv --clear .venv-aws
	.venv-aws/bin/pip install --no-compile --quiet --disable-pip-version-check --no-input -r $<
	@touch $@
