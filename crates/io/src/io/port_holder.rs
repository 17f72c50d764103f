//! Finds the process that listens on a port, if this user may see it.

use std::fs;
use std::net::{IpAddr, SocketAddr};

/// The state of a listening socket in `/proc/net/tcp`.
const LISTEN: &str = "0A";

/// The process that listens on this address, for example `java (pid 812)`. `None` if no process does, or if it belongs to
/// another user.
pub fn holder(address: SocketAddr) -> Option<String> {
    let inodes = ["/proc/net/tcp", "/proc/net/tcp6"].map(|table| {
        let table = fs::read_to_string(table).unwrap_or_default();
        table.lines().find_map(|line| listening(line, address))
    });
    let sockets: Vec<String> = inodes.into_iter().flatten().collect();
    let processes = fs::read_dir("/proc").ok()?.flatten();
    let mut pids =
        processes.filter_map(|process| process.file_name().to_str()?.parse::<u32>().ok());
    let pid = pids.find(|pid| has_one_of(*pid, &sockets))?;
    let name = fs::read_to_string(format!("/proc/{pid}/comm")).ok()?;
    Some(format!("{} (pid {pid})", name.trim()))
}

/// The socket of a line of `/proc/net/tcp`, as descriptors link to it, if it listens on this address.
fn listening(line: &str, address: SocketAddr) -> Option<String> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let (host, port) = fields.get(1)?.rsplit_once(':')?;
    let hosts = [ip_of(host)?, address.ip().to_canonical()];
    let is_it = u16::from_str_radix(port, 16) == Ok(address.port())
        && (hosts[0] == hosts[1] || hosts.iter().any(IpAddr::is_unspecified))
        && fields.get(3) == Some(&LISTEN);
    let inode = fields.get(9)?;
    is_it.then(|| format!("socket:[{inode}]"))
}

/// The kernel prints an address as one or four words, each in the byte order of the machine.
fn ip_of(hex: &str) -> Option<IpAddr> {
    let mut bytes = Vec::new();
    for at in (0..hex.len()).step_by(8) {
        let word = u32::from_str_radix(hex.get(at..at + 8)?, 16).ok()?;
        bytes.extend(word.to_ne_bytes());
    }
    let v4 = <[u8; 4]>::try_from(&*bytes).map(IpAddr::from);
    let ip = v4.or_else(|_| <[u8; 16]>::try_from(&*bytes).map(IpAddr::from));
    Some(ip.ok()?.to_canonical())
}

fn has_one_of(pid: u32, sockets: &[String]) -> bool {
    let descriptors = fs::read_dir(format!("/proc/{pid}/fd"));
    let descriptors = descriptors.into_iter().flatten();
    let mut links = descriptors
        .flatten()
        .flat_map(|fd| fs::read_link(fd.path()));
    links.any(|link| {
        sockets
            .iter()
            .any(|socket| link.as_os_str() == socket.as_str())
    })
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_process_finds_itself() {
        for address in ["127.0.0.1:0", "[::1]:0"] {
            let Ok(listener) = TcpListener::bind(address) else {
                continue; // A host without IPv6.
            };
            let bound = listener.local_addr().unwrap();
            let own = format!(" (pid {})", std::process::id());
            assert!(holder(bound).unwrap().ends_with(&own));
        }
    }

    #[test]
    fn lines_of_other_sockets_are_passed_over() {
        let line = |state| format!("0: 0100007F:2384 00000000:0000 {state} 0:0 00:0 0 0 0 4711 1");
        let found = |line: &str, address: &str| listening(line, address.parse().unwrap());
        for address in ["127.0.0.1:9092", "0.0.0.0:9092"] {
            assert_eq!(found(&line("0A"), address).unwrap(), "socket:[4711]");
        }
        assert_eq!(found(&line("01"), "127.0.0.1:9092"), None);
        assert_eq!(found(&line("0A"), "127.0.0.1:9093"), None);
        assert_eq!(found(&line("0A"), "127.0.0.2:9092"), None);
        assert_eq!(
            found("sl local_address rem_address st", "127.0.0.1:9092"),
            None
        );
    }
}
