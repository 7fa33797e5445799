//! Runs a script on the copy: as `load` would, or as goose, dbmate and sql-migrate would.
//!
//! Those tools run each Up section in a transaction of a default libSQL session. Such a session
//! enforces foreign keys even without `-fk`, and the transaction makes `PRAGMA foreign_keys`
//! ineffective. If a file of goose or sql-migrate opts out of the transaction, each statement gets a
//! new session, which has forgotten that PRAGMA. So the same file can delete rows that `load` keeps.

use std::{
    fs::{self, File},
    io,
    path::PathBuf,
};

use rq_client::{Client, Request};
use rq_command::{Context, blocking::in_thread, files::unreadable, foreign_keys};
use rq_recovery::{
    backup::{
        input::BackupInput,
        integrity::{scratch, scratch_error},
        leftovers::ScratchDirectory,
    },
    commands::restore::{replace::send_script, script_review},
};
use rq_rows::migration::{ReadAhead, Refusal, UpSection, UpSections};
use rq_sql::split::statements;
use rq_terminal::failure::{Exit, Failure};
use serde_json::{Value, json};

/// The endpoint of libSQL's sessions.
const PIPELINE: &str = "/v2/pipeline";

/// A script in a temporary file, without its Down sections. Unlike a pipe, it can be run twice.
pub(super) struct SavedScript {
    pub(super) name: String,
    directory: ScratchDirectory,
    /// The Up sections; empty unless the script is the file of a migration tool.
    sections: Vec<UpSection>,
}

impl SavedScript {
    /// Reads a script to its end, and says so if the script is the file of a migration tool.
    pub(super) async fn save(context: &Context, input: BackupInput) -> Result<Self, Failure> {
        let BackupInput { reader, name, .. } = input;
        let mut script = Self { name: name.clone(), directory: scratch()?, sections: Vec::new() };
        let mut file = File::create(script.path()).map_err(|error| scratch_error(&error))?;
        let saving = in_thread(move |_| {
            let mut source =
                UpSections::open(reader, &name, ReadAhead::Full).map_err(io::Error::other)?;
            io::copy(&mut source, &mut file)?;
            Ok::<_, io::Error>((source.notice(), source.into_sections()))
        });
        let (notice, sections) = saving.await?.map_err(|error| {
            if Refusal::of(&error).is_some() {
                Failure::new(Exit::Invalid, format!("{error}. Nothing was run"))
            } else if error.kind() == io::ErrorKind::StorageFull {
                scratch_error(&error)
            } else {
                unreadable(&script.name, &error)
            }
        })?;
        if let Some(notice) = notice {
            context.say_despite_quiet(&notice);
        }
        script.sections = sections;
        Ok(script)
    }

    pub(super) fn is_file_of_tool(&self) -> bool {
        !self.sections.is_empty()
    }

    fn path(&self) -> PathBuf {
        self.directory.path().join("sql")
    }

    /// Runs the script as `load` would, with this choice for foreign keys.
    pub(super) async fn load(
        &self,
        context: &Context,
        client: &Client,
        fk: Option<bool>,
    ) -> Result<(), Failure> {
        let location = self.path().as_path().into();
        let input = BackupInput::examine(&location, None, || context.identities())?;
        let input = BackupInput { name: self.name.clone(), ..input };
        let (input, pragma) =
            script_review::review(context, client, (input, &location), fk).await?;
        send_script(context, client, input, None)
            .await
            .map_err(|failure| foreign_keys::explain(pragma, failure))
    }

    /// Runs the script as its migration tool would, or else as `load` would.
    ///
    /// # Errors
    /// A statement that fails gives [`Exit::Sql`].
    pub(super) async fn run_as_tool(
        &self,
        context: &Context,
        client: &Client,
        fk: Option<bool>,
    ) -> Result<(), Failure> {
        if !self.is_file_of_tool() {
            return self.load(context, client, fk).await;
        }
        let bytes = fs::read(self.path()).map_err(|error| scratch_error(&error))?;
        let text = String::from_utf8_lossy(&bytes);
        let lines: Vec<_> = text.split_inclusive('\n').collect();
        for (position, section) in self.sections.iter().enumerate() {
            let end = self.sections.get(position + 1).map_or(lines.len(), |next| next.line - 1);
            let lines = lines.get(section.line - 1..end).unwrap_or_default();
            let parts = if section.has_transaction || section.is_sent_whole {
                vec![lines.concat()]
            } else {
                separately_sent_parts(lines)
            };
            for sql in &parts {
                let spans = statements(sql).filter(|span| !span.is_empty);
                let mut texts: Vec<_> = spans.map(|span| span.text).collect();
                if section.has_transaction {
                    texts.insert(0, "BEGIN");
                    texts.push("COMMIT");
                }
                run_in_session(&context.without_default_timeout(client), &texts).await?;
            }
        }
        Ok(())
    }
}

/// Splits a section as goose and sql-migrate do: after each line that ends with a semicolon, except
/// between `StatementBegin` and `StatementEnd`. The saved script has a semicolon for the latter.
fn separately_sent_parts(lines: &[&str]) -> Vec<String> {
    let (mut parts, mut part) = (Vec::new(), String::new());
    let mut is_in_block = false;
    for line in lines {
        part += line;
        let (code, comment) = line.split_once("--").unwrap_or((line, ""));
        is_in_block |= comment.trim_end().to_ascii_lowercase().ends_with("statementbegin");
        let is_end = if is_in_block { code.trim() == ";" } else { code.trim_end().ends_with(';') };
        if is_end {
            parts.push(std::mem::take(&mut part));
            is_in_block = false;
        }
    }
    parts.push(part);
    parts
}

/// Sends each statement in a request of its own, until one fails.
async fn run_in_session(client: &Client, texts: &[&str]) -> Result<(), Failure> {
    let mut baton = Value::Null;
    for sql in texts {
        let request = json!({ "type": "execute", "stmt": { "sql": sql, "want_rows": false } });
        let mut response = send(client, &baton, &request).await?;
        baton = response["baton"].take();
        if let Some(error) = response["results"][0]["error"]["message"].as_str() {
            // An open transaction would keep the write lock.
            send(client, &baton, &json!({ "type": "close" })).await?;
            let start = sql.trim().lines().next().unwrap_or_default();
            let start = &start[..start.floor_char_boundary(80)];
            return Err(Failure::new(Exit::Sql, format!("{error}, in: {start}")));
        }
    }
    send(client, &baton, &json!({ "type": "close" })).await.map(drop)
}

async fn send(client: &Client, baton: &Value, request: &Value) -> Result<Value, Failure> {
    let body = json!({ "baton": baton, "requests": [request] }).to_string();
    let request = Request::post(PIPELINE, body.into());
    let request = Request { content_type: Some("application/json".to_owned()), ..request };
    let response = client.send(request).await?.accept().await?.bytes().await?;
    serde_json::from_slice(&response).map_err(|error| {
        Failure::new(Exit::Failed, format!("the copy returned an invalid response: {error}"))
    })
}
