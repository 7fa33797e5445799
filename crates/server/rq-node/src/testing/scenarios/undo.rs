//! Undos under the random faults of a schedule: each happens whole or not at all, as its client was told, and keeps the
//! later writes. The schedule's own checks compare the nodes' pages with those of an engine without a history.

use std::{sync::Arc, time::Duration};

use rq_history::{
    Origin, WriteId,
    document::{Criteria, UndoOutcome, UndoRequest},
};
use rq_sql::{Rights, Statement, Value};
use rq_sync::lock;
use tokio::time::sleep;

use crate::{
    ClientScope, EffectKnown, Level, Node, Request,
    testing::simulator::{
        node::values,
        schedules::{
            clients::{Directory, SharedLedger, route},
            script::of_three_with,
            story::record_history,
        },
        seeded::Seeded,
    },
};

/// A client that sends each request to a random node.
struct Operator {
    directory: Directory,
    chance: Seeded,
}

impl Operator {
    async fn on_any_node<T, F: Future<Output = T>>(
        &self,
        work: impl FnOnce(Node) -> F,
    ) -> Option<T> {
        sleep(Duration::from_millis(self.chance.next() % 200)).await;
        let nodes = lock(&self.directory).clone();
        let position = self.chance.next().checked_rem(nodes.len() as u64)?;
        let (node, host) = nodes.into_iter().nth(usize::try_from(position).unwrap())?;
        tokio::time::timeout(Duration::from_secs(30), host.run(work(node))).await.ok()?
    }

    async fn write(&self, sql: String) -> Option<WriteId> {
        let scope = ClientScope::new(Some(Origin::default()));
        let request = Request::execute(vec![Statement::new(sql)], Rights::Unrestricted);
        let work =
            |node: Node| scope.run(async move { node.run(request, &route(5000)).await.map(drop) });
        self.on_any_node(work).await?.ok()?;
        Some(*scope.writes().last().expect("an acknowledged write has an ID"))
    }

    /// Makes a mistake in two rows, and tries to undo it. Returns the contents that the rows may have in the end.
    async fn round(&self, pair: u64) -> Option<&'static [&'static str]> {
        self.write(format!(
            "INSERT INTO mistakes VALUES ({pair}, 1, 'old', ''), ({pair}, 2, 'old', '')"
        ))
        .await?;
        let mistake =
            self.write(format!("UPDATE mistakes SET a = 'wrong' WHERE pair = {pair}")).await?;
        let has_conflict = pair % 4 == 3;
        let column = if has_conflict { "a" } else { "b" };
        self.write(format!(
            "UPDATE mistakes SET {column} = '+later' WHERE pair = {pair} AND side = 2"
        ))
        .await?;
        let request = UndoRequest {
            writes: Criteria { ids: vec![mistake], ..Criteria::default() },
            confirm: true,
            ..UndoRequest::default()
        };
        let result =
            self.on_any_node(|node| async move { node.undo(request, &route(8000)).await }).await;
        Some(match result {
            _ if has_conflict => &["wrong,+later"],
            Some(Ok(response)) if response.report.outcome == UndoOutcome::Done => {
                &["old,old+later"]
            }
            Some(Ok(_)) => &["wrong,wrong+later"],
            Some(Err(error)) if error.outcome() == EffectKnown::NotDone => &["wrong,wrong+later"],
            Some(Err(_)) | None => &["old,old+later", "wrong,wrong+later"],
        })
    }

    async fn run(self, ledger: SharedLedger) -> Vec<(u64, &'static [&'static str])> {
        let mut expectations = Vec::new();
        for pair in (0..).take_while(|_| !lock(&ledger).is_paused) {
            expectations.extend(Box::pin(self.round(pair)).await.map(|allowed| (pair, allowed)));
        }
        expectations
    }
}

#[test]
fn tier2_undos_are_whole_and_keep_later_writes_under_faults() {
    of_three_with(record_history, &async |story| {
        story
            .ask(0, "CREATE TABLE mistakes (pair, side, a, b, PRIMARY KEY (pair, side))")
            .await
            .unwrap();
        story.begin_clients();
        let operator = Operator {
            directory: Arc::clone(&story.directory),
            chance: Seeded::new(story.below(u64::MAX), 0),
        };
        let (sender, expectations) = tokio::sync::oneshot::channel();
        let ledger = Arc::clone(&story.ledger);
        story
            .clients
            .push(tokio::spawn(async move { sender.send(operator.run(ledger).await).unwrap() }));
        for _ in 0..16 {
            sleep(Duration::from_millis(1000 + story.below(1000))).await;
            story.start_maintenance().await;
            story.step().await;
        }
        story.heal().await;
        let expectations = expectations.await.unwrap();
        assert!(
            expectations.iter().any(|(_, allowed)| *allowed == ["old,old+later"]),
            "nothing was undone"
        );
        for (pair, allowed) in expectations {
            let query = format!(
                "SELECT group_concat(a || b ORDER BY side) FROM mistakes WHERE pair = {pair}"
            );
            let found = values(&story.life(0).node, &query, Level::None).await.unwrap();
            assert!(
                allowed.iter().any(|text| found[0] == Value::text(*text)),
                "pair {pair}: {found:?}, not {allowed:?}"
            );
        }
    });
}
