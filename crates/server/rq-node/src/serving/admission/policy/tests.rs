//! Runs the policy against seeded crowds of clients, on one server and a simulated clock.

use super::*;
use crate::testing::simulator::seeded::Seeded;

const STEP: Duration = Duration::from_millis(1);
const RUN_TIME: Duration = Duration::from_secs(40);
/// How long after a client has given up the node notices that.
const NOTICE_DELAY: Duration = Duration::from_secs(1);

/// A client that sends its next request as soon as the last one has ended or was given up.
#[derive(Clone, Copy, Debug)]
struct Client {
    class: Class,
    cost: Duration,
    timeout: Duration,
}

#[derive(Clone, Copy, Debug, Default)]
struct Outcome {
    in_time: u32,
    longest_wait: Duration,
}

/// The server's queue, and the events that are due.
struct Model<'a> {
    clients: &'a [Client],
    line: Line<usize>,
    last_ticket: u64,
    /// The ticket of the request for which each client waits.
    awaited: Vec<u64>,
    events: BTreeMap<Instant, Vec<Event>>,
    outcomes: Vec<Outcome>,
}

enum Event {
    /// The client gives up this request and sends another, if it still waits for it.
    Timeout {
        client: usize,
        ticket: u64,
    },
    Noticed {
        ticket: u64,
    },
    Done {
        client: usize,
        ticket: u64,
    },
}

impl Model<'_> {
    fn send(&mut self, client: usize, now: Instant) {
        self.last_ticket += 1;
        let ticket = self.last_ticket;
        let Client { class, timeout, .. } = self.clients[client];
        self.awaited[client] = ticket;
        self.line.push(ticket, Waiting { class, since: now, request: client });
        self.schedule(now + timeout, Event::Timeout { client, ticket });
    }

    fn schedule(&mut self, time: Instant, event: Event) {
        self.events.entry(time).or_default().push(event);
    }

    fn handle(&mut self, event: &Event, now: Instant) {
        match *event {
            Event::Timeout { client, ticket } if self.awaited[client] == ticket => {
                self.schedule(now + NOTICE_DELAY, Event::Noticed { ticket });
                self.send(client, now);
            }
            Event::Done { client, ticket } if self.awaited[client] == ticket => {
                self.outcomes[client].in_time += 1;
                self.send(client, now);
            }
            Event::Noticed { ticket } => drop(self.line.abandon(ticket, now)),
            Event::Timeout { .. } | Event::Done { .. } => {}
        }
    }
}

fn run(clients: &[Client], random: &Seeded) -> Vec<Outcome> {
    let begin = Instant::now();
    let mut model = Model {
        clients,
        line: Line::new(),
        last_ticket: 0,
        awaited: vec![0; clients.len()],
        events: BTreeMap::new(),
        outcomes: vec![Outcome::default(); clients.len()],
    };
    for client in 0..clients.len() {
        let delay = Duration::from_millis(random.next() % 2000);
        model.schedule(begin + delay, Event::Timeout { client, ticket: 0 });
    }

    let mut now = begin;
    let mut free_at = begin;
    while now < begin + RUN_TIME {
        for event in model.events.remove(&now).unwrap_or_default() {
            model.handle(&event, now);
        }
        if now >= free_at
            && let Some((ticket, waiting)) = model.line.next(now)
        {
            let client = waiting.request;
            let outcome = &mut model.outcomes[client];
            outcome.longest_wait = outcome.longest_wait.max(now - waiting.since);
            model.line.admit(ticket, clients[client].cost);
            free_at = now + clients[client].cost;
            model.schedule(free_at, Event::Done { client, ticket });
        }
        now += STEP;
    }
    model.outcomes
}

/// Calls `check` with 20 random costs from 20 to 100 ms.
fn search(check: impl Fn(Duration, &Seeded)) {
    let seed = std::env::var("RQ_SEED").map_or(1, |seed| seed.parse().unwrap());
    eprintln!("RQ_SEED={seed}");
    let random = Seeded::new(seed, 0);
    for _ in 0..20 {
        check(Duration::from_millis(20 + random.next() % 80), &random);
    }
}

fn patient(cost: Duration) -> Client {
    Client { class: Class::Ordinary, cost, timeout: RUN_TIME }
}

#[test]
fn impatient_clients_get_most_of_the_capacity_and_starve_nobody() {
    search(|cost, random| {
        let timeout = Duration::from_millis(1000 + random.next() % 2000);
        let mut clients = vec![Client { timeout, ..patient(cost) }; 300];
        clients.push(patient(cost));
        let outcomes = run(&clients, random);

        let in_time: u32 = outcomes.iter().map(|outcome| outcome.in_time).sum();
        assert!(cost * in_time > RUN_TIME * 4 / 5, "{in_time} of {cost:?} with {timeout:?}");
        let patient = outcomes[300];
        assert!(patient.in_time > 1, "{patient:?}");
        assert!(patient.longest_wait < timeout + 2 * NOTICE_DELAY, "{patient:?}");
    });
}

#[test]
fn the_timeouts_of_patient_clients_do_not_give_their_turns_to_impatient_ones() {
    search(|cost, random| {
        let giving_up_after =
            |seconds| Client { timeout: Duration::from_secs(seconds), ..patient(cost) };
        let mut clients = vec![giving_up_after(1); 400];
        clients.extend([giving_up_after(5); 400]);
        let outcomes = run(&clients, random);

        let [impatient, patient] = [&outcomes[..400], &outcomes[400..]]
            .map(|group| group.iter().map(|outcome| outcome.in_time).sum::<u32>());
        let counts = format!("{impatient} and {patient} of {cost:?}");
        assert!(cost * (impatient + patient) > RUN_TIME * 4 / 5, "{counts}");
        assert!(patient > impatient, "{counts}");
    });
}

#[test]
fn patient_clients_are_served_in_their_order() {
    search(|cost, random| {
        for outcome in run(&[patient(cost); 150], random) {
            assert!(outcome.in_time > 0 && outcome.longest_wait <= cost * 150, "{outcome:?}");
        }
    });
}

#[test]
fn cheap_and_costly_requests_do_not_starve_each_other() {
    search(|cost, random| {
        for class in [Class::Continued, Class::Ordinary] {
            let mut clients = vec![Client { class: Class::Cheap, ..patient(STEP) }; 10];
            clients.extend([Client { class, ..patient(cost) }; 50]);
            let outcomes = run(&clients, random);
            assert!(outcomes[..10].iter().all(|cheap| cheap.longest_wait <= cost + STEP * 10));
            assert!(outcomes[10..].iter().all(|costly| costly.in_time > 1));
        }
    });
}

#[test]
fn admitted_pipelines_go_first_but_do_not_starve_new_requests() {
    search(|cost, random| {
        let mut clients = vec![Client { class: Class::Continued, ..patient(cost) }; 10];
        clients.extend([patient(cost); 10]);
        let outcomes = run(&clients, random);
        for (continued, new) in outcomes[..10].iter().zip(&outcomes[10..]) {
            assert!(continued.in_time > new.in_time && new.in_time > 1, "{continued:?}, {new:?}");
        }
    });
}
