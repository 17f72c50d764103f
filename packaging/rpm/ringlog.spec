# packaging/build.sh prepares the files, and defines ringlog_version, ringlog_root and ringlog_description.

# The binary is stripped already, and may be for another architecture.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w9.xzdio

Name: ringlog
Version: %{ringlog_version}
Release: 1
Summary: Kafka-compatible broker
License: Apache-2.0
Requires(pre): /usr/sbin/useradd
%if 0%{?ringlog_dynamic}
Recommends: krb5-libs
%endif
Provides: user(ringlog) group(ringlog)

%description
%{ringlog_description}

%install
cp -a "%{ringlog_root}/." "%{buildroot}"

%pre
id ringlog > /dev/null 2>&1 ||
    /usr/sbin/useradd --system --user-group --home-dir /var/lib/ringlog --no-create-home --shell /sbin/nologin ringlog

# The first start creates a cluster, and the brokers of a cluster must restart one by one. So the operator does both.
%post
[ -d /var/lib/ringlog ] || install -d -o ringlog -g ringlog -m 0750 /var/lib/ringlog
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
    if systemctl --quiet is-active ringlog.service; then
        echo "The old broker still runs. To change to this release: systemctl restart ringlog"
    else
        echo "Read /etc/ringlog/server.properties, then start the broker: systemctl enable --now ringlog"
    fi
fi

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl --quiet disable --now ringlog.service || :
    systemctl --quiet disable ringlog-tuning.service || :
fi

# A removal keeps /var/lib/ringlog, /var/log/ringlog, and the user who owns them.
%postun
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
fi

%files
/usr/bin/ringlog
/usr/lib/systemd/system/*.service
/usr/share/bash-completion/completions/ringlog
/usr/share/fish/vendor_completions.d/ringlog.fish
/usr/share/zsh/site-functions/_ringlog
/usr/share/ringlog
%doc /usr/share/doc/ringlog
%doc /usr/share/man/man1/*
%dir %attr(0750, root, ringlog) /etc/ringlog
%config(noreplace) %attr(0640, root, ringlog) /etc/ringlog/server.properties
%config(noreplace) %attr(0640, root, ringlog) /etc/ringlog/environment
