//! An application that uses the `libsql` crate: values, cursors, transactions and a failover. Its arguments are the URL
//! and the token; see `libsql.rs`.

use std::{env, error::Error, io};

use hyper::client::HttpConnector;
use libsql::{Builder, Connection, Database, TransactionBehavior, Value, named_params};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

const ADD: &str = "UPDATE accounts SET balance = balance + :amount WHERE id = :id";

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let [_, url, token] = env::args().collect::<Vec<_>>().try_into().expect("a URL and a token");
    let database = Builder::new_remote(url, token).connector(HttpConnector::new()).build().await?;
    if env::var_os("ORDERS").is_some() {
        return run_orders(&database).await;
    }
    let connection = database.connect()?;
    open_accounts(&connection).await?;
    read_values(&connection).await?;

    let canceled = connection.transaction_with_behavior(TransactionBehavior::Immediate).await?;
    assert_eq!(canceled.execute("DELETE FROM accounts", ()).await?, 2);
    assert!(balances(&canceled).await?.is_empty());
    canceled.rollback().await?;

    let transfer = connection.transaction().await?;
    assert_eq!(balances(&transfer).await?, [100, 100]);
    transfer.execute(ADD, named_params! { ":amount": -30, ":id": 1 }).await?;
    println!("kill the leader");
    io::stdin().read_line(&mut String::new())?;
    transfer.execute(ADD, named_params! { ":amount": 30, ":id": 2 }).await?;
    assert!(!transfer.is_autocommit());
    transfer.commit().await?;
    assert_eq!(balances(&connection).await?, [70, 130]);
    Ok(())
}

/// Runs 24 transactions at once. Every third rolls back; see `several_transactions` in `libsql.rs`.
async fn run_orders(database: &Database) -> Result {
    let mut orders = tokio::task::JoinSet::new();
    for number in 0..24 {
        let connection = database.connect()?;
        orders.spawn(async move {
            let order = connection.transaction().await?;
            let insert = format!("INSERT INTO notes (text) VALUES ('order {number}')");
            let beginning = match number % 4 {
                0 => insert.clone(),
                1 => format!("WITH unused AS (SELECT 1) {insert}"),
                2 => format!("SAVEPOINT first; {insert}; RELEASE first"),
                _ => format!("CREATE TABLE order_{number} (a); {insert}"),
            };
            for sql in beginning.split(';').chain([insert.as_str()]) {
                order.execute(sql, ()).await?;
            }
            if number % 3 == 0 { order.rollback().await } else { order.commit().await }
        });
    }
    for result in orders.join_all().await {
        result?;
    }
    Ok(())
}

async fn open_accounts(connection: &Connection) -> Result {
    let schema =
        "CREATE TABLE accounts (id INTEGER PRIMARY KEY, owner TEXT UNIQUE, balance INTEGER);
                  INSERT INTO accounts VALUES (1, 'Ada', 100)";
    connection.execute_transactional_batch(schema).await?;
    let open = "INSERT INTO accounts (owner, balance) VALUES (?, 100)";
    connection.execute(open, ["Grace"]).await?;
    assert_eq!(connection.last_insert_rowid(), 2);
    let error = connection.execute(open, ["Ada"]).await.expect_err("the owner is not unique");
    assert!(error.to_string().contains("UNIQUE constraint failed"), "{error}");
    Ok(())
}

async fn read_values(connection: &Connection) -> Result {
    let values: Vec<Value> =
        vec![Value::Null, i64::MIN.into(), 0.1.into(), "naïve 🦀".into(), vec![0_u8, 255].into()];
    let mut rows = connection.query("SELECT ?, ?, ?, ?, ?", values.clone()).await?;
    let row = rows.next().await?.ok_or("no row")?;
    for (column, value) in (0..).zip(values) {
        assert_eq!(row.get_value(column)?, value);
    }
    // The connection must outlive a cursor that is dropped before its end.
    let many = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100000) SELECT i FROM n";
    let first = connection.query(many, ()).await?.next().await?.ok_or("no row")?;
    assert_eq!(first.get::<i64>(0)?, 1);
    Ok(())
}

async fn balances(connection: &Connection) -> Result<Vec<i64>> {
    let mut rows = connection.query("SELECT balance FROM accounts ORDER BY id", ()).await?;
    let mut balances = Vec::new();
    while let Some(row) = rows.next().await? {
        balances.push(row.get(0)?);
    }
    Ok(balances)
}
