# `cargo xtask release` defines `tree`, the directory tree to install, and `scripts`, the directory of this file.
Name: rq
Version: %{version}
Release: 1
Summary: Replicated SQLite database, compatible with rqlite
License: MIT OR Apache-2.0
AutoProv: no
Requires(post): /usr/sbin/groupadd /usr/sbin/useradd

# The programs are compiled already, possibly for another architecture.
%global debug_package %{nil}
%global __os_install_post %{nil}

# The default, level 9, takes several times as long for nearly the same size.
%global _binary_payload w6.gzdio

%description
One SQLite database on one or more nodes, replicated by Raft and served over
HTTP. Includes the node (rqd), the SQL shell (rqsh) and the administration tool
(rqctl).

%install
cp -a %{tree}/. %{buildroot}

%post -f %{scripts}/after-install.sh
%preun -f %{scripts}/before-remove.sh

%files
%defattr(-,root,root)
%config(noreplace) /etc/default/rqd
%config(noreplace) %verify(not group) /etc/rq/rqd.toml
/usr/bin/*
/usr/lib/systemd/system/*.service
/usr/lib/systemd/system/rq-nodes.target
/usr/share/bash-completion/completions/*
/usr/share/doc/rq
/usr/share/fish/vendor_completions.d/*
/usr/share/man/man1/*
/usr/share/man/man7/*
/usr/share/zsh/site-functions/*
