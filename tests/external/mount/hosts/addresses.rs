//! `--address`, on three machines.

use std::{
    io::{self, Read as _, Write as _},
    net::{IpAddr, SocketAddr, TcpStream},
    sync::{Arc, Mutex, Weak},
    thread,
    time::{Duration, Instant},
};

use rq_tests::{
    lan::{self, Machine, NetworkView},
    wait_until,
};
use rustix::process::Signal;

use super::{LEASE, sh};
use crate::{clients::source, mount::assert_fails};

const ADDRESSES: [&str; 2] = ["192.0.2.50", "2001:db8::50"];

/// What the clients and the observer of the addresses have seen.
#[derive(Default)]
struct Observations {
    /// For each address, the acknowledged numbers with their hosts and times.
    notes: [Vec<(usize, String, Instant)>; 2],
    networks: Vec<NetworkView>,
    has_seen_two_holders: bool,
}

fn addresses() -> [IpAddr; 2] {
    ADDRESSES.map(|text| text.parse().unwrap())
}

fn send_note(address: IpAddr, number: usize) -> io::Result<String> {
    let mut stream =
        TcpStream::connect_timeout(&SocketAddr::new(address, 8080), Duration::from_millis(200))?;
    stream.set_read_timeout(Some(Duration::from_secs(2)))?;
    stream.write_all(number.to_string().as_bytes())?;
    let mut host = String::new();
    stream.read_to_string(&mut host).map(|_| host)
}

/// Writes to one address and counts its holders, until the observations are dropped.
fn observe(observations: Weak<Mutex<Observations>>, index: usize) {
    let (address, for_client) = (addresses()[index], observations.clone());
    thread::spawn(move || {
        for number in (index..usize::MAX).step_by(2) {
            let host = send_note(address, number).unwrap_or_default();
            let Some(observations) = for_client.upgrade() else { return };
            if !host.is_empty() {
                observations.lock().unwrap().notes[index].push((number, host, Instant::now()));
            }
            drop(observations);
            thread::sleep(Duration::from_millis(100));
        }
    });
    thread::spawn(move || {
        loop {
            thread::sleep(Duration::from_millis(10));
            let Some(observations) = observations.upgrade() else { return };
            let mut seen = observations.lock().unwrap();
            let holders: Vec<_> =
                seen.networks.iter().filter(|network| network.has_address(address)).collect();
            // The address may have moved between two reads.
            seen.has_seen_two_holders |= holders.len() > 1 && holders[0].has_address(address);
        }
    });
}

fn start_cluster(node_flags: &str) -> [Machine; 3] {
    let mut machines = lan::boot_three();
    for machine in &mut machines {
        machine.start_node_with(node_flags);
    }
    wait_until("the cluster has formed", || {
        thread::sleep(Duration::from_millis(200));
        machines[2].run("rqctl health").is_ok()
    });
    machines[2].run("rqctl app create notes --size 10MB").unwrap();
    machines
}

fn start_host(machine: &mut Machine, addresses: &[&str]) {
    let flags = addresses
        .iter()
        .map(|address| format!("--address={address}"))
        .collect::<Vec<_>>()
        .join(" ");
    let program = source("mount_python").join("notes.py");
    machine.start(
        "host",
        &format!(
            "rqctl app run notes data {LEASE} {flags} -- python3 '{}' data",
            program.display()
        ),
    );
}

fn wait_for(machine: &Machine, command: &str, text: &str) {
    wait_until(&format!("{command} prints {text:?}"), || {
        thread::sleep(Duration::from_millis(200));
        machine.run(command).unwrap_or_else(|output| output).contains(text)
    });
}

fn wait_for_standby(machine: &Machine) {
    wait_for(
        machine,
        "rqctl app list -o json | jq '.applications[0].standbys'",
        &format!("\"{}\"", machine.name()),
    );
}

/// Waits until both clients write to this host, and prints their longest pause since the last call.
fn wait_for_notes(
    observations: &Mutex<Observations>,
    host: &str,
    event: &str,
    since: &mut Instant,
) {
    let start = Instant::now();
    wait_until(&format!("the clients reach {host} after {event}"), || {
        let seen = observations.lock().unwrap();
        seen.notes
            .iter()
            .all(|notes| notes.iter().filter(|note| note.1 == host && note.2 > start).count() >= 3)
    });
    let seen = observations.lock().unwrap();
    let pairs =
        seen.notes.iter().flat_map(|notes| notes.windows(2)).filter(|pair| pair[1].2 > *since);
    println!("{event}: a pause of {:.1?}", pairs.map(|pair| pair[1].2 - pair[0].2).max().unwrap());
    assert!(!seen.has_seen_two_holders, "two machines held an address after {event}");
    *since = Instant::now();
}

pub(crate) fn clients_follow_the_application_through_every_fault() {
    let [mut first, mut second, mut third] = start_cluster(rq_tests::SHORT_ELECTION_TIMEOUT);
    // The clients' neighbor caches never expire, so only an announcement moves them.
    sh("/proc/sys/net".as_ref(), "echo 3600 | tee ipv?/neigh/lan/delay_first_probe_time").unwrap();
    let networks = vec![first.network(), second.network()];
    let observations = Arc::new(Mutex::new(Observations { networks, ..Observations::default() }));
    (0..2).for_each(|index| observe(Arc::downgrade(&observations), index));
    let mut since = Instant::now();
    let mut expect = |host, event| wait_for_notes(&observations, host, event, &mut since);
    start_host(&mut first, &ADDRESSES);
    expect("m1", "the start");
    start_host(&mut second, &ADDRESSES);
    wait_for_standby(&second);

    first.power_off();
    expect("m2", "a power cut");
    first.boot();
    observations.lock().unwrap().networks.push(first.network());
    first.start_node_with(rq_tests::SHORT_ELECTION_TIMEOUT);
    start_host(&mut first, &ADDRESSES);
    wait_for_standby(&first);

    second.set_connected(false);
    expect("m1", "a partition");
    second.set_connected(true);
    wait_for_standby(&second);

    // With the watchdog frozen too, only the kernel can remove the addresses.
    first.signal("host", Signal::STOP);
    first.run("kill -STOP $(grep -lx rq-watchdog /proc/[0-9]*/comm | cut -d/ -f3)").unwrap();
    expect("m2", "a frozen supervisor");
    first.signal("host", Signal::CONT);
    wait_for_standby(&first);

    wait_until("m3 is the leader", || third.run("rqctl leader transfer m3 --yes").is_ok());
    let starts = second.log("host").matches("Mounted").count();
    third.power_off();
    expect("m2", "a leader election");
    second.run("ip address delete 192.0.2.50/32 dev eth0").unwrap();
    expect("m2", "the deletion of an address");
    assert_eq!(second.log("host").matches("Mounted").count(), starts);

    first.run("rqctl app handover notes --to m1").unwrap();
    expect("m1", "a handover");
    let acknowledged = observations.lock().unwrap().notes.concat();
    let stored = first
        .run("cd data; ls; sqlite3 -cmd '.timeout 30000' notes.db 'SELECT * FROM notes'")
        .unwrap();
    for line in
        acknowledged.iter().flat_map(|(number, ..)| [number.to_string(), format!("note-{number}")])
    {
        assert!(stored.lines().any(|stored| stored == line), "{line} is lost");
    }
    first.stop("host");
    assert!(!addresses().into_iter().any(|address| first.network().has_address(address)));
}

pub(crate) fn wrong_addresses_are_rejected_or_reported() {
    let [mut first, mut second, mut third] = start_cluster("");
    start_host(&mut first, &ADDRESSES[..1]);
    wait_for(&first, "rqctl app list", ADDRESSES[0]);
    first.run("rqctl app create other --size 1MB").unwrap();
    for (flags, problem) in [
        ("192.0.2.60/24", "without a prefix length"),
        ("127.0.0.2", "cannot move between machines"),
        ("192.0.2.60 --lease 4s", "at least 5s"),
        ("198.51.100.1", "in no subnet of this host (192.0.2.2/24)"),
        ("198.51.100.1 --dry-run", "in no subnet"),
        ("2001:db8::2", "of this host itself"),
        ("192.0.2.3", "the address of a node"),
        ("192.0.2.50", "belongs to the application notes"),
        ("192.0.2.200", "in use by the machine 02:00:00:00:00:ff"),
        ("2001:db8::200", "in use by the machine 02:00:00:00:00:ff"),
    ] {
        assert_fails(
            second.run(&format!("rqctl app run other data --address {flags} -- true")),
            problem,
        );
    }
    assert_eq!(
        first
            .run("rqctl app list other -o json | jq '.applications[0].addresses | length'")
            .unwrap(),
        "0"
    );
    assert!(second.run("test -e data").is_err());

    // The host without the address has waited longest, and is still the last resort.
    wait_for(&first, "rqctl app list notes", "running");
    start_host(&mut second, &[]);
    wait_for(&first, "rqctl status", "the host m2 has no address");
    start_host(&mut third, &ADDRESSES[..1]);
    wait_for_standby(&third);
    assert_eq!(first.run("rqctl app handover notes").unwrap(), "notes is active on m3 now");
    assert!(second.log("host").contains("the same --address"));

    [&mut first, &mut second, &mut third].into_iter().for_each(|machine| machine.stop("host"));
    start_host(&mut first, &["192.0.2.51"]);
    wait_for(&first, "rqctl app list", "192.0.2.51");
    second.run("hostname m1").unwrap();
    start_host(&mut second, &["192.0.2.51"]);
    wait_for(&first, "rqctl status", "two hosts are named m1");
}
