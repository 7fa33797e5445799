//! Parses `CREATE TABLE` and `CREATE VIRTUAL TABLE`.
//!
//! This file is [frozen](super): a change of its answers can make replicas differ.

use super::{
    cursor::{Cursor, significant_tokens},
    quoting::quote_text,
    spelling::{default_as_text, display_name, single_line},
};

/// The keywords that begin a table constraint. None can be the unquoted name of a column.
const TABLE_CONSTRAINTS: &[&str] = &["CONSTRAINT", "PRIMARY", "UNIQUE", "CHECK", "FOREIGN"];

/// The keywords that end the type of a column.
const COLUMN_CONSTRAINTS: &[&str] = &[
    "CONSTRAINT",
    "PRIMARY",
    "UNIQUE",
    "CHECK",
    "REFERENCES",
    "NOT",
    "NULL",
    "DEFAULT",
    "COLLATE",
    "DEFERRABLE",
    "GENERATED ALWAYS",
    "AS",
];

/// The phrases among the constraints that state a default, or that are read elsewhere.
const REDUNDANT_PHRASES: &[&str] = &[
    "AUTOINCREMENT",
    "DEFERRABLE",
    "GENERATED ALWAYS",
    "INITIALLY IMMEDIATE",
    "NOT DEFERRABLE INITIALLY DEFERRED",
    "NOT DEFERRABLE",
    "NULL",
    "ON CONFLICT ABORT",
    "VIRTUAL",
];

/// A table, as its definition describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableDefinition {
    /// The name of the table.
    pub name: String,
    /// The columns in order. Empty for a virtual table, whose module declares the columns.
    pub columns: Vec<ColumnDefinition>,
    /// The columns of the primary key, spelled as in `columns`.
    pub primary_key: Vec<String>,
    /// The columns of each `UNIQUE` constraint, spelled as in `columns`.
    pub unique_keys: Vec<Vec<String>>,
    /// The keys and checks, whether they are declared with a column or after the columns.
    pub constraints: Vec<Constraint>,
    /// Whether the table is `WITHOUT ROWID`.
    pub is_without_rowid: bool,
    /// Whether the table is `STRICT`.
    pub is_strict: bool,
    /// Whether the primary key has `AUTOINCREMENT`.
    pub has_autoincrement: bool,
    /// The `INTEGER PRIMARY KEY` column, if that column is the row ID.
    pub rowid_alias: Option<String>,
    /// The module of a virtual table, in lowercase.
    pub module: Option<String>,
    /// The text of each argument of the module.
    pub module_arguments: Vec<String>,
}

/// A column of a [`TableDefinition`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ColumnDefinition {
    /// The name of the column.
    pub name: String,
    /// The type; empty if the column has none.
    pub declared_type: String,
    /// Whether the column is declared `NOT NULL`. A primary key alone does not set this field.
    pub is_not_null: bool,
    /// The default, as an expression that is valid after both `DEFAULT` and `SELECT`.
    pub default: Option<String>,
    /// The name of the declared collation.
    pub collation: Option<String>,
    /// Whether the column is generated, either stored or virtual.
    pub is_generated: bool,
    /// The expression of a generated column in parentheses, followed by `STORED` if that applies.
    pub generated_as: Option<String>,
    /// The words that no other field describes, such as the `ON CONFLICT` clause of `NOT NULL`.
    pub other_words: Vec<String>,
    /// The whole definition, as `ADD COLUMN` takes it.
    pub sql: String,
}

/// A key or check of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Constraint {
    /// The type of the constraint.
    pub kind: ConstraintKind,
    /// The name that follows `CONSTRAINT`.
    pub name: Option<String>,
    /// The columns of a key; empty for a check.
    pub columns: Vec<String>,
    /// The constraint for display and comparison: in the form of a table constraint, without its
    /// name, and without clauses that state a default.
    pub text: String,
}

/// The type of a [`Constraint`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConstraintKind {
    /// `PRIMARY KEY`.
    PrimaryKey,
    /// `UNIQUE`.
    Unique,
    /// `CHECK`.
    Check,
    /// `FOREIGN KEY` or `REFERENCES`.
    ForeignKey(Reference),
}

/// What a foreign key refers to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reference {
    /// The parent table.
    pub table: String,
    /// The parent's columns; empty for its primary key.
    pub columns: Vec<String>,
    /// The `ON DELETE` action in uppercase; `None` for `NO ACTION`.
    pub on_delete: Option<&'static str>,
    /// The `ON UPDATE` action in uppercase; `None` for `NO ACTION`.
    pub on_update: Option<&'static str>,
}

impl TableDefinition {
    /// Parses a definition; `None` for other statements, including `CREATE TABLE … AS SELECT`,
    /// which SQLite stores as a list of columns.
    pub fn parse(sql: &str) -> Option<Self> {
        let tokens = significant_tokens(sql);
        let mut cursor = Cursor { sql, tokens: &tokens };
        cursor.expect("CREATE")?;
        cursor.accept_any(&["TEMP", "TEMPORARY", "VIRTUAL"]);
        cursor.expect("TABLE")?;
        let mut table = Self { name: cursor.object_name()?, ..Self::default() };
        if cursor.accept("USING") {
            table.module = Some(cursor.name()?.to_ascii_lowercase());
            for argument in cursor.group().map(Cursor::items).unwrap_or_default() {
                table.module_arguments.push(argument.text().to_owned());
            }
            return Some(table);
        }
        let items = cursor.group()?.items();
        table.is_without_rowid = cursor.tokens.iter().any(|token| token.is_word("WITHOUT"));
        table.is_strict = cursor.tokens.iter().any(|token| token.is_word("STRICT"));
        table.has_autoincrement = tokens.iter().any(|token| token.is_word("AUTOINCREMENT"));
        for mut item in items {
            if !item.is_at_any(TABLE_CONSTRAINTS) {
                table.columns.push(ColumnDefinition::read_name_and_type(&mut item)?);
            }
            table.read_constraints(item)?;
        }
        Some(table)
    }

    /// Finds a column, ignoring case.
    pub fn column(&self, name: &str) -> Option<&ColumnDefinition> {
        self.columns.iter().find(|column| column.name.eq_ignore_ascii_case(name))
    }

    /// The unquoted value of a module's argument of the form `name=value`.
    pub fn module_option(&self, name: &str) -> Option<String> {
        self.module_arguments.iter().find_map(|sql| {
            let mut cursor = Cursor { sql, tokens: &significant_tokens(sql) };
            cursor.expect(name)?;
            cursor.expect("=")?;
            let text = cursor.text();
            Some(cursor.name().filter(|_| cursor.is_empty()).unwrap_or_else(|| text.to_owned()))
        })
    }

    /// Reads the constraints of the last column, or table constraints, which need no commas.
    fn read_constraints(&mut self, mut cursor: Cursor<'_>) -> Option<()> {
        let mut next_name = None;
        while !cursor.is_empty() {
            let name = next_name.take();
            let constraint = if cursor.accept("CONSTRAINT") {
                next_name = Some(cursor.name()?);
                continue;
            } else if cursor.is_at_any(&["PRIMARY", "UNIQUE"]) {
                self.read_key(&mut cursor)?
            } else if cursor.is_at_any(&["FOREIGN", "REFERENCES"]) {
                self.read_foreign_key(&mut cursor)?
            } else if cursor.accept("CHECK") {
                let text = format!("CHECK ({})", single_line(cursor.group()?.text()));
                Constraint { kind: ConstraintKind::Check, name: None, columns: Vec::new(), text }
            } else {
                self.columns.last_mut()?.read_attribute(&mut cursor)?;
                continue;
            };
            self.constraints.push(Constraint { name, ..constraint });
        }
        Some(())
    }

    /// The columns in a constraint's list. Without a list, the constraint is on the last column.
    fn constrained_columns(&self, list: Option<Cursor<'_>>) -> Option<Vec<String>> {
        let Some(list) = list else { return Some(vec![self.columns.last()?.name.clone()]) };
        let declared_name =
            |term: Cursor<'_>| Some(self.column(&term.indexed_column()?)?.name.clone());
        list.items().into_iter().map(declared_name).collect()
    }

    fn read_key(&mut self, cursor: &mut Cursor<'_>) -> Option<Constraint> {
        let keyword = cursor.accept_any(&["PRIMARY KEY", "UNIQUE"])?;
        let list = cursor.group();
        let columns = self.constrained_columns(list)?;
        let is_descending = cursor.accept_any(&["ASC", "DESC"]) == Some("DESC");
        let terms = match list {
            Some(list) if list.tokens.iter().any(|token| token.is_word("COLLATE")) => {
                single_line(list.text())
            }
            // The direction of a single column has no effect, because an index can be read
            // backward.
            Some(list) if columns.len() > 1 => display_with_directions(&columns, list),
            _ => display_names(&columns),
        };
        let mut text = format!("{keyword} ({terms})");
        if cursor.accept("ON CONFLICT") && !cursor.accept("ABORT") {
            text += &format!(" ON CONFLICT {}", cursor.name()?.to_ascii_uppercase());
        }
        if keyword == "UNIQUE" {
            self.unique_keys.push(columns.clone());
            return Some(Constraint { kind: ConstraintKind::Unique, name: None, columns, text });
        }
        // SQLite does not make `id INTEGER PRIMARY KEY DESC` the row ID.
        if let [column] = &columns[..]
            && self.column(column)?.declared_type.eq_ignore_ascii_case("INTEGER")
            && !is_descending
            && !self.is_without_rowid
        {
            self.rowid_alias = Some(column.clone());
        }
        self.primary_key.clone_from(&columns);
        Some(Constraint { kind: ConstraintKind::PrimaryKey, name: None, columns, text })
    }

    fn read_foreign_key(&self, cursor: &mut Cursor<'_>) -> Option<Constraint> {
        cursor.accept("FOREIGN KEY");
        let columns = self.constrained_columns(cursor.group())?;
        let reference = Reference::read(cursor)?;
        let parent = display_name(&reference.table);
        let mut text = format!("FOREIGN KEY ({}) REFERENCES {parent}", display_names(&columns));
        if !reference.columns.is_empty() {
            text += &format!(" ({})", display_names(&reference.columns));
        }
        text.extend(reference.on_delete.map(|action| format!(" ON DELETE {action}")));
        text.extend(reference.on_update.map(|action| format!(" ON UPDATE {action}")));
        if cursor.accept("DEFERRABLE INITIALLY DEFERRED") {
            text += " DEFERRABLE INITIALLY DEFERRED";
        }
        Some(Constraint { kind: ConstraintKind::ForeignKey(reference), name: None, columns, text })
    }
}

impl Reference {
    fn read(cursor: &mut Cursor<'_>) -> Option<Self> {
        const ACTIONS: &[&str] = &["SET NULL", "SET DEFAULT", "CASCADE", "RESTRICT", "NO ACTION"];
        cursor.expect("REFERENCES")?;
        let mut reference = Self { table: cursor.name()?, ..Self::default() };
        for term in cursor.group().map(Cursor::items).unwrap_or_default() {
            reference.columns.push(term.indexed_column()?);
        }
        while let Some(clause) =
            cursor.accept_any(&["ON DELETE", "ON UPDATE", "ON INSERT", "MATCH"])
        {
            if clause == "MATCH" {
                cursor.name()?;
                continue;
            }
            let action = cursor.accept_any(ACTIONS).filter(|action| *action != "NO ACTION");
            match clause {
                "ON DELETE" => reference.on_delete = action,
                "ON UPDATE" => reference.on_update = action,
                _ => {}
            }
        }
        Some(reference)
    }
}

impl ColumnDefinition {
    fn read_name_and_type(cursor: &mut Cursor<'_>) -> Option<Self> {
        let sql = cursor.text().to_owned();
        let name = cursor.name()?;
        let start = *cursor;
        while !cursor.is_empty() && !cursor.is_at_any(COLUMN_CONSTRAINTS) {
            cursor.skip();
        }
        let declared_type = match cursor.since(start) {
            Cursor { tokens: [token], .. } => token.name()?.into_owned(),
            words => words.text().to_owned(),
        };
        Some(Self { name, declared_type, sql, ..Self::default() })
    }

    /// Reads a clause that is neither a key nor a check, or else one word.
    fn read_attribute(&mut self, cursor: &mut Cursor<'_>) -> Option<()> {
        if cursor.accept("NOT NULL") {
            self.is_not_null = true;
        } else if cursor.accept("COLLATE") {
            self.collation = Some(cursor.name()?);
        } else if cursor.accept("DEFAULT") {
            let start = *cursor;
            cursor.accept_any(&["+", "-"]);
            cursor.skip();
            self.default = Some(match default_as_text(start.tokens.first()?) {
                Some(text) => quote_text(&text),
                None => cursor.since(start).text().to_owned(),
            });
        } else if cursor.accept("AS") {
            let start = *cursor;
            cursor.group()?;
            cursor.accept("STORED");
            self.is_generated = true;
            self.generated_as = Some(cursor.since(start).text().to_owned());
        } else if cursor.accept_any(REDUNDANT_PHRASES).is_none() {
            self.other_words.push(cursor.token()?.text.to_owned());
        }
        Some(())
    }
}

fn display_with_directions(names: &[String], list: Cursor<'_>) -> String {
    let mut terms = Vec::new();
    for (name, term) in names.iter().zip(list.items()) {
        let is_descending = term.tokens.iter().skip(1).any(|token| token.is_word("DESC"));
        terms.push(display_name(name) + if is_descending { " DESC" } else { "" });
    }
    terms.join(", ")
}

fn display_names(names: &[String]) -> String {
    names.iter().map(|name| display_name(name)).collect::<Vec<_>>().join(", ")
}
