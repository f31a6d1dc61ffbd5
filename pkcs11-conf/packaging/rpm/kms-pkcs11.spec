# Packs what `pack` has staged. From there come version, day, maintainer, the licenses and the folder `staged`.
%global debug_package %{nil}
%global _build_id_links none
# The programs are stripped already, and only manual pages are compressed.
%global __os_install_post %{__brp_compress}
# The same programs give the same packages.
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
%global _buildhost localhost
%global _binary_payload w3.zstdio

Name: kms-pkcs11
Version: %{version}
Release: 1
Summary: PKCS#11 module for private keys in a remote KMS
License: %{license_kms_pkcs11}
Group: System/Libraries
Packager: %{maintainer}
# The module loads it when a program starts.
Requires: libcurl.so.4()(64bit)
Requires(post): grep shadow-utils
Requires(post): /usr/sbin/update-alternatives
Requires(postun): /usr/sbin/update-alternatives

%description
NGINX, OpenSSL, SSH, Java and other programs that speak PKCS#11 sign with
private keys that never leave a key management service. Each signature is one
HTTPS request to Fortanix DSM, OpenBao, Vault, a cloud KMS or kmsd.

The package also contains the source of the NGINX module kms_pause.

%package -n kmsctl
License: %{license_kmsctl}
Requires(pre): shadow-utils
Summary: Command-line tool to manage and troubleshoot keys in a KMS
Group: System/Configuration
Requires: libcurl.so.4()(64bit)

%description -n kmsctl
With Fortanix DSM or kmsd, kmsctl manages groups, apps, keys and certificates,
shows the audit log, and loads TLS keys into NGINX's memory. It also diagnoses
the PKCS#11 module's setup and writes key references for every supported KMS,
including OpenBao, Vault, AWS KMS, Azure Key Vault and Google Cloud KMS.

%package -n kmsd
License: %{license_kmsd}
Summary: Small key management server
Group: System/Servers
Requires(pre): shadow-utils

%description -n kmsd
The server keeps private keys in an encrypted database and signs with them for
apps that log in over HTTPS. It provides a Fortanix DSM-compatible API and a
web console. It needs SQLite 3.37, which RHEL 9 lacks.

%package -n kms-openssl-cloudhsm
License: %{license_kms_openssl_cloudhsm}
Summary: OpenSSL provider and engine for keys in a remote KMS
Group: System/Libraries
Requires: kms-pkcs11 = %{version}-%{release}
Provides: kms-openssl = %{version}-%{release}
Conflicts: cloudhsm-dyn

%description -n kms-openssl-cloudhsm
Programs that read a private key from a PEM file can use a key in Fortanix
DSM, OpenBao, Vault, a cloud KMS or kmsd instead: the file holds only a key
reference. The provider and the engine are installed under the names kms and
cloudhsm. The engine is also linked as /usr/lib/engines/engine_pkcs11.so.
Existing configurations for AWS CloudHSM and Fortanix DSM therefore work
unchanged.

%install
cp -a %{staged}/tree/* %{buildroot}

%post
# The path of the vendor's module, for configurations that name it. If the vendor's own file is there, it stays.
mkdir -p /opt/fortanix/pkcs11
update-alternatives --install /opt/fortanix/pkcs11/fortanix_pkcs11.so fortanix_pkcs11.so \
    /usr/lib/kms-pkcs11/kms_pkcs11.so 10
# The group that can write to /run/kms-pkcs11. NGINX's user joins only once, so an administrator can remove it.
if ! getent group kms-metrics >/dev/null; then
    groupadd --system kms-metrics
    for user in www-data nginx; do
        if grep -q "^$user:" /etc/passwd; then usermod --append --groups kms-metrics $user; fi
    done
fi
if command -v systemd-tmpfiles >/dev/null; then systemd-tmpfiles --create /usr/lib/tmpfiles.d/kms-pkcs11.conf || :; fi

%preun
if [ "$1" = 0 ]; then /usr/share/kms-pkcs11/name-leftovers || :; fi

%postun
if [ "$1" = 0 ]; then
    update-alternatives --remove fortanix_pkcs11.so /usr/lib/kms-pkcs11/kms_pkcs11.so
    rmdir --ignore-fail-on-non-empty /opt/fortanix/pkcs11 /opt/fortanix
fi

%post -n kms-openssl-cloudhsm
# The engine's path in Fortanix's openssl.cnf. An existing file or link stays: it may be libp11's engine.
link=/usr/lib/engines/engine_pkcs11.so
if [ ! -e $link ] && [ ! -L $link ]; then
    mkdir -p /usr/lib/engines
    ln -s /usr/lib/kms-pkcs11/kms_openssl.so $link
fi

%preun -n kms-openssl-cloudhsm
if [ "$1" = 0 ]; then /usr/share/kms-pkcs11/name-leftovers provider || :; fi

%postun -n kms-openssl-cloudhsm
link=/usr/lib/engines/engine_pkcs11.so
if [ "$1" = 0 ] && [ "$(readlink $link)" = /usr/lib/kms-pkcs11/kms_openssl.so ]; then
    rm $link
    rmdir /usr/lib/engines 2>/dev/null || :
fi

%pre -n kmsctl
# A renewer runs lego as this user.
getent passwd kms-renewer >/dev/null ||
    useradd --system --user-group --home-dir /nonexistent --no-create-home --shell /usr/sbin/nologin kms-renewer

%preun -n kmsctl
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then systemctl disable --now kms-nginx-sync.timer kms-renewer.timer kms-status.timer kms-snapshot.timer; fi

%pre -n kmsd
# User and folder stay when the package is removed: without the data the keys are lost.
getent passwd kmsd >/dev/null ||
    useradd --system --user-group --home-dir /var/lib/kmsd --no-create-home --shell /sbin/nologin kmsd
install -d -o kmsd -g kmsd -m 0700 /var/lib/kmsd /var/lib/kmsd-key /var/lib/kmsd-backup

%post -n kmsd
# Nothing serves before `kmsd init` and `systemctl enable`.
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi

%preun -n kmsd
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl disable --now kmsd.service
    systemctl stop 'kmsd-backup@*.timer'
    systemctl disable kmsd-backup@.timer
fi

%postun -n kmsd
# An upgrade restarts what runs.
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    if [ "$1" != 0 ]; then systemctl try-restart kmsd.service; fi
fi

%files -f %{staged}/kms-pkcs11.files

%files -n kmsctl -f %{staged}/kmsctl.files

%files -n kmsd -f %{staged}/kmsd.files

%files -n kms-openssl-cloudhsm -f %{staged}/kms-openssl-cloudhsm.files

%changelog
* %{day} %{maintainer} - %{version}-1
- Packages of one commit.
