//! Splits a request at each VACUUM, so that the VACUUM gets a log entry of its own, in its place in the order.
//!
//! A request is not split inside a transaction, whether the request's own or one the client began: the engine then
//! returns SQLite's error for VACUUM. The same happens if it may use temporary tables, because they are dropped at the
//! end of an entry and their rows would be lost. Each part repeats the settings (PRAGMA) of the parts before it.

use rq_sql::{
    Statement,
    classify::{Kind, kind, mentions},
    split::statements,
    token::{Token, tokens},
};
use rq_sqlite::{EntryRequest, ends_with_request};

/// The part of a request that becomes one entry.
#[derive(Debug, Default, PartialEq)]
pub(super) struct RequestPart {
    /// Settings repeated from the preceding parts; their results are dropped.
    pub(super) settings: Vec<Statement>,
    /// The part's statements, each with the index of its statement string in the request.
    pub(super) statements: Vec<(usize, Statement)>,
}

/// Splits a request into parts; `None` if it stays whole.
pub(super) fn of(request: &EntryRequest) -> Option<Vec<RequestPart>> {
    split(&request.statements, request.transaction)
}

/// Whether a request with these statements becomes several entries.
pub(crate) fn is_split(strings: &[Statement], transaction: bool) -> bool {
    split(strings, transaction).is_some()
}

fn split(strings: &[Statement], transaction: bool) -> Option<Vec<RequestPart>> {
    let mut texts = strings.iter().map(|one| &one.sql);
    if transaction || !texts.clone().any(|sql| mentions(sql, "vacuum")) {
        return None;
    }
    if texts.any(|sql| names_temporary(sql)) {
        return None;
    }
    let mut settings = Vec::new();
    let mut parts = vec![RequestPart::default()];
    let mut open = TransactionStack::default();
    for (string, statement) in strings.iter().enumerate() {
        // A string with parameters cannot be split: they are numbered across the whole string.
        if !statement.parameters.is_empty() || !mentions(&statement.sql, "vacuum") {
            for chunk in statements(&statement.sql) {
                record_setting(chunk.text, &open, &mut settings);
                open.track(chunk.text);
            }
            push(&mut parts, string, statement.clone());
            continue;
        }
        let mut text = String::new();
        for chunk in statements(&statement.sql) {
            let is_vacuum = matches!(kind(chunk.text), Kind::Vacuum { into: false, .. });
            if is_vacuum && open.0.is_empty() {
                flush(&mut parts, string, &mut text);
                let vacuum = vec![(string, Statement::new(chunk.text))];
                parts.push(RequestPart { statements: vacuum, ..RequestPart::default() });
                parts.push(RequestPart { settings: settings.clone(), ..RequestPart::default() });
            } else {
                record_setting(chunk.text, &open, &mut settings);
                open.track(chunk.text);
                text.push_str(chunk.text);
            }
        }
        flush(&mut parts, string, &mut text);
    }
    parts.retain(|part| !part.statements.is_empty());
    (parts.len() > 1).then_some(parts)
}

fn push(parts: &mut [RequestPart], string: usize, statement: Statement) {
    if let Some(part) = parts.last_mut() {
        part.statements.push((string, statement));
    }
}

fn flush(parts: &mut [RequestPart], string: usize, text: &mut String) {
    let text = std::mem::take(text);
    if kind(&text) != Kind::Empty {
        push(parts, string, Statement::new(text));
    }
}

/// Whether the SQL may use temporary objects: it creates one, or names their schema (`temp`).
pub(crate) fn names_temporary(sql: &str) -> bool {
    let is_temp_keyword =
        |name: &str| ["temp", "temporary"].iter().any(|it| it.eq_ignore_ascii_case(name));
    if !mentions(sql, "temp") {
        return false;
    }
    let mut before = None;
    let mut significant = tokens(sql).filter(Token::is_significant).peekable();
    while let Some(token) = significant.next() {
        let makes = before.is_some_and(|before: Token<'_>| before.is_word("create"));
        let qualifies = significant.peek().is_some_and(|next| next.text == ".");
        if (makes || qualifies) && token.name().is_some_and(|name| is_temp_keyword(&name)) {
            return true;
        }
        before = Some(token);
    }
    false
}

fn record_setting(sql: &str, open: &TransactionStack, settings: &mut Vec<Statement>) {
    if let Kind::Pragma { name, has_argument: true, .. } = kind(sql)
        && ends_with_request(&name)
        // As in SQLite, this PRAGMA has no effect in a transaction.
        && (open.0.is_empty() || !name.eq_ignore_ascii_case("foreign_keys"))
    {
        settings.push(Statement::new(sql));
    }
}

/// The transactions a client has open, outermost first: `None` for BEGIN, or the name of a savepoint.
#[derive(Default)]
struct TransactionStack(Vec<Option<String>>);

impl TransactionStack {
    /// Updates the stack by what these statements begin and end.
    fn track(&mut self, sql: &str) {
        for chunk in statements(sql) {
            match kind(chunk.text) {
                Kind::Begin if self.0.is_empty() => self.0.push(None),
                Kind::Savepoint { name } => self.0.push(Some(name.into_owned())),
                Kind::Commit | Kind::Rollback => self.0.clear(),
                Kind::Release { name } => {
                    let has_name = |open: &Option<String>| {
                        open.as_ref().is_some_and(|open| open.eq_ignore_ascii_case(&name))
                    };
                    let place = self.0.iter().rposition(has_name).unwrap_or(self.0.len());
                    self.0.truncate(place);
                }
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use rq_sqlite::Mode;

    use super::*;

    /// The SQL of each part, with the indexes of its statements.
    fn cut(strings: &[&str], transaction: bool) -> Option<Vec<Vec<(usize, String)>>> {
        let statements = strings.iter().map(|sql| Statement::new(*sql)).collect();
        let parts = of(&EntryRequest { mode: Mode::Execute, transaction, statements })?;
        let texts = |part: RequestPart| -> Vec<(usize, String)> {
            part.statements.into_iter().map(|(place, one)| (place, one.sql)).collect()
        };
        Some(parts.into_iter().map(texts).collect())
    }

    #[test]
    fn request_scoped_settings_are_repeated_in_each_part() {
        let sql = "PRAGMA user_version=5; PRAGMA recursive_triggers=1; PRAGMA Foreign_Keys=on; PRAGMA cache_size; \
                   BEGIN; PRAGMA foreign_keys=off; COMMIT; \
                   VACUUM; SELECT 1";
        let statements = vec![Statement::new(sql)];
        let request = EntryRequest { mode: Mode::Execute, transaction: false, statements };
        let parts = of(&request).unwrap();
        let last: Vec<_> = parts[2].settings.iter().map(|one| one.sql.trim()).collect();
        assert_eq!(last, ["PRAGMA recursive_triggers=1;", "PRAGMA Foreign_Keys=on;"]);
    }

    #[test]
    fn a_request_is_cut_where_vacuum_can_run() {
        let owned = |parts: &[&[(usize, &str)]]| {
            let part = |part: &&[(usize, &str)]| {
                part.iter().map(|(place, sql)| (*place, (*sql).to_owned())).collect()
            };
            Some(parts.iter().map(part).collect())
        };
        assert_eq!(cut(&["SELECT 1", "SELECT 2"], false), None);
        assert_eq!(cut(&["VACUUM"], false), None);
        assert_eq!(cut(&["SELECT 'vacuum'"], false), None);
        assert_eq!(cut(&["CREATE TEMP TABLE t (x)", "VACUUM"], false), None);
        assert_eq!(cut(&["SELECT * FROM \"Temp\".t", "VACUUM"], false), None);
        assert_eq!(
            cut(&["UPDATE readings SET temp = 'temp'", "VACUUM"], false).map(|parts| parts.len()),
            Some(2)
        );
        assert_eq!(cut(&["SELECT 1", "VACUUM"], true), None);
        assert_eq!(cut(&["BEGIN", "VACUUM", "COMMIT"], false), None);
        assert_eq!(cut(&["BEGIN; SAVEPOINT a; RELEASE A", "VACUUM"], false), None);
        assert_eq!(
            cut(&["A", "VACUUM", "B", "C"], false),
            owned(&[&[(0, "A")], &[(1, "VACUUM")], &[(2, "B"), (3, "C")]])
        );
        assert_eq!(
            cut(&["BEGIN; A; COMMIT; vacuum main; B;"], false),
            owned(&[&[(0, "BEGIN; A; COMMIT;")], &[(0, " vacuum main;")], &[(0, " B;")]])
        );
    }
}
