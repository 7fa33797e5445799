//! An example of `rq-client`, to which `man/connecting.md` links: it writes a row, and reads it back.

use std::error::Error;

use rq_api::{
    params::Params,
    results::{Cell, StatementResult},
};
use rq_client::{Client, Options, Statement, Value};

pub(crate) async fn hello(host: &str) -> Result<(), Box<dyn Error>> {
    let client = Client::new(Options { hosts: vec![host.parse()?], ..Options::default() })?;
    let writes = [
        Statement::new("CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT)"),
        Statement::with("INSERT INTO notes (text) VALUES (?)", [Value::text("hello")]),
    ];
    let atomic = Params { transaction: true, ..Params::default() };
    for result in client.execute(&writes, &atomic).await?.results {
        if let StatementResult::Error { message, .. } = result {
            return Err(message.into());
        }
    }

    let read = [Statement::new("SELECT text FROM notes ORDER BY id DESC LIMIT 1")];
    let response = client.query(&read, &Params::default()).await?;
    if let [StatementResult::Rows(table)] = &response.results[..]
        && let Cell::Text(text) = &table.rows[0][0]
    {
        println!("{text}");
        return Ok(());
    }
    Err(format!("unexpected response: {response:?}").into())
}
