# SPDX-License-Identifier: Apache-2.0
# build.py prepares the files and defines the cairn_* macros.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
%global _buildhost localhost
%global _rpmfilename %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm
%global _binary_payload w6.gzdio
%global _binary_filedigest_algorithm 8
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: cairn
Version: %{cairn_version}
Release: 1
Summary: Replicated, durable, linearizable key-value store
# /usr/share/doc/cairn/libraries has the terms of each bundled library.
License: Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause AND GPL-2.0-only AND LGPL-2.1-only AND LGPL-2.1-or-later AND LGPL-3.0-or-later AND MIT AND OLDAP-2.8 AND Zlib AND curl AND LicenseRef-Bundled
Provides: %{cairn_bundled}
# The private libraries must neither be required from the system nor be offered to it.
AutoReqProv: no
Provides: libcairn.so.0()(64bit)
Provides: libcairn-dpdk.so.0()(64bit)
Requires: glibc >= %{cairn_glibc}
Requires: systemd
Requires(post): systemd
Recommends: age, procps-ng, rclone

%description
Cairn replicates data across up to seven nodes with the Hermes or Raft
protocol. This package contains the server, the command-line tools and the
client library. The service starts only if /etc/cairn/node.toml exists.

%install
cp -al %{cairn_work}/root/. %{buildroot}

%pre
if systemctl --quiet is-enabled cairn-backup.timer 2> /dev/null; then
	echo "cairn-backup.timer is enabled, but this release does not have it. Replace it with" \
		"cairnctl backups schedule, then run: systemctl disable --now cairn-backup.timer" >&2
	exit 1
fi

%post
systemd-sysusers /usr/lib/sysusers.d/cairn.conf || :
[ "$1" != 1 ] || systemctl --quiet --no-reload enable cairn.service || :
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || :
	if [ "$1" = 1 ]; then
		systemctl restart cairn.service || :
	else
		systemctl try-restart cairn.service || :
	fi
fi

%preun
if [ "$1" = 0 ]; then
	[ ! -d /run/systemd/system ] || systemctl stop cairn.service || :
	systemctl --quiet --no-reload disable cairn.service || :
fi

%postun
[ "$1" != 0 ] || [ ! -d /run/systemd/system ] || systemctl daemon-reload || :

%files -f %{cairn_work}/files
%defattr(-, root, root)
