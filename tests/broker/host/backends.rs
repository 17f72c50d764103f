//! `ringlog.io`: the choice of the back end, and epoll on hosts that refuse still more.

use std::process::Command;

use kafka_protocol::messages::ProduceRequest;

use super::{keeps_records, skips};
use crate::common::broker::{free_address, ringlog_binary, ringlog_command};
use crate::common::metrics::get;
use crate::common::mount::{self, Mount};
use crate::common::refusal::{assert_nothing_created, finish, one_line_and_exit_one};
use crate::common::seccomp::{IO_URING, KILL};
use crate::common::wire::{batch, produce_request, produce_to_all};
use crate::common::{Broker, Options, PATIENCE, proc, wait_until};

/// Hosts without io_uring, each with a part of the remedy.
fn refusing_hosts() -> [(Options, &'static str); 6] {
    let any = Options::default;
    [
        (any().like_docker(), "seccomp"),
        (any().refusing(&IO_URING, libc::ENOSYS), "seccomp"),
        (any().refusing(&IO_URING[..1], libc::EINVAL), "Linux 6.1"),
        (
            any().refusing(&IO_URING[1..2], libc::EPERM),
            "io_uring_enter",
        ),
        (any().refusing(&IO_URING[2..], libc::EACCES), "SELinux"),
        (
            any().started_by(&["prlimit", "--memlock=65536"]),
            "ulimit -l",
        ),
    ]
}

/// The whole suite may run with the variable, which has more weight than the file.
fn with_io(mut options: Options, io: &str) -> Options {
    let without_variable = ["env", "--unset=RINGLOG_IO"].map(str::to_owned);
    options.starter.splice(..0, without_variable);
    options.set("ringlog.io", io)
}

fn backends(broker: &Broker) -> Vec<String> {
    let page = get(broker.admin(), "/metrics");
    let labels = page
        .lines()
        .filter_map(|it| it.strip_prefix("ringlog_io_info"));
    labels.map(str::to_owned).collect()
}

#[test]
fn a_host_without_io_uring_gets_epoll_and_one_line_about_it() {
    if skips("a_host_without_io_uring_gets_epoll_and_one_line_about_it") {
        return;
    }
    for (options, remedy) in refusing_hosts() {
        let options = with_io(options, "auto");
        let home = tempfile::tempdir().expect("a temporary directory");
        let mut check = Command::new(&options.starter[0]);
        check
            .args(&options.starter[1..])
            .arg(ringlog_binary())
            .current_dir(home.path());
        let checked = finish(check.args(["check", "--listen=127.0.0.1:0", "--admin=127.0.0.1:0"]));
        let said = String::from_utf8_lossy(&checked.stdout);
        let is_it = |line: &&str| line.contains("epoll") && line.contains(remedy);
        assert!(
            checked.status.success() && said.lines().any(|it| is_it(&it)),
            "{said}"
        );

        let mut broker = Broker::start(options);
        broker.await_log(&["using epoll", remedy]);
        assert_eq!(backends(&broker), [r#"{backend="epoll"} 1"#]);
        assert_eq!(broker.log().matches("epoll").count(), 1, "{}", broker.log());
        keeps_records(&mut broker);
    }
}

#[test]
fn a_demand_for_io_uring_is_met_or_refused_with_the_remedy() {
    if skips("a_demand_for_io_uring_is_met_or_refused_with_the_remedy") {
        return;
    }
    for (options, remedy) in refusing_hosts() {
        let home = tempfile::tempdir().expect("a temporary directory");
        let options = with_io(options, "io_uring");
        let said = one_line_and_exit_one(&finish(&mut ringlog_command(
            home.path(),
            free_address(),
            &options,
        )));
        assert!(
            said.contains(remedy) && said.contains("ringlog.io=auto"),
            "{said}"
        );
        assert_nothing_created(home.path());
    }
    if ringlog::io::backend::choose(None).is_ok_and(|it| it.refusal.is_none()) {
        let broker = Broker::start(with_io(Options::default(), "auto"));
        assert_eq!(backends(&broker), [r#"{backend="io_uring"} 1"#]);
    }
}

#[test]
fn epoll_needs_neither_io_uring_nor_the_calls_of_new_kernels() {
    if skips("epoll_needs_neither_io_uring_nor_the_calls_of_new_kernels") {
        return;
    }
    let newer = [
        libc::SYS_epoll_pwait2,
        libc::SYS_pwritev2,
        libc::SYS_preadv2,
    ];
    for options in [
        Options::default().refusing(&IO_URING, KILL),
        Options::default().refusing(&newer, libc::ENOSYS),
        Options::default().refusing(&newer, libc::EPERM),
    ] {
        keeps_records(&mut Broker::start(with_io(options, "epoll")));
    }
}

#[test]
fn on_epoll_writes_that_hang_stop_no_other_disk() {
    let test = "on_epoll_writes_that_hang_stop_no_other_disk";
    let disks = [(); 2].map(|()| tempfile::tempdir().expect("a temporary directory"));
    let Some(mount) =
        Mount::new(test, mount::Kind::Ext4(512), disks[0].path()).filter(|_| !skips(test))
    else {
        return;
    };
    let [hung, well] = disks.each_ref().map(|it| it.path().join("data"));
    // Each partition then makes writes of its own.
    let options = Options::default()
        .one_shard()
        .set("ringlog.journal.bytes", 0);
    let options = options.set("log.dirs", format!("{},{}", hung.display(), well.display()));
    let broker = Broker::start(with_io(options, "epoll"));
    let (mut stuck, mut served) = (broker.connect(), broker.connect());
    stuck.create_topic("t", 80, &[]);
    let request = produce_to_all("t", 80, -1, batch(&[b"small"]));
    stuck.call(7, &request);
    let is_well = |partition: &i32| well.join(format!("t-{partition}")).exists();
    let partitions = Vec::from_iter((0..80).filter(is_well));
    assert_eq!(partitions.len(), 40);

    let frozen = mount.freeze();
    stuck.send(7, &request);
    wait_until("writes that hang", PATIENCE, || {
        proc::threads(broker.pid(), "shard-0-write") > 16
    });
    for partition in partitions {
        let answer = served.call(7, &produce_request("t", partition, -1, batch(&[b"small"])));
        assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
    }
    drop(frozen);
    let answer = stuck.answer::<ProduceRequest>(7, PATIENCE);
    assert!(
        answer.responses[0]
            .partition_responses
            .iter()
            .all(|it| it.error_code == 0)
    );
}
