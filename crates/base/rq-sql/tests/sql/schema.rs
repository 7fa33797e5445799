//! Parsing and comparing definitions.

use rq_sql::schema::{
    IndexDefinition, ObjectKind, SchemaObject, TableDefinition, compare_schemas, same_definition,
};

const UNUSUAL_TABLE: &str = r#"CREATE TABLE IF NOT EXISTS main.'a b' ( -- (, UNIQUE
    [key] UNSIGNED BIG INT NOT NULL ON CONFLICT FAIL, "check", 'it''s' DECIMAL(10, 2) DEFAULT -1.5,
    generated /* , */ DEFAULT open COLLATE "nocase" CHECK (generated NOT NULL) UNIQUE,
    parent REFERENCES p ON UPDATE NO ACTION ON DELETE SET DEFAULT NOT DEFERRABLE NULL,
    `total` INT GENERATED ALWAYS AS (max(1, 2)) STORED,
    CONSTRAINT pk PRIMARY KEY (KEY DESC, ('check')) UNIQUE (parent COLLATE rtrim) ON CONFLICT IGNORE
) WITHOUT ROWID"#;

#[test]
fn a_table_is_described_in_any_spelling() {
    let table = TableDefinition::parse(UNUSUAL_TABLE).unwrap();
    let columns = table.columns.iter().map(|column| {
        (&*column.name, &*column.declared_type, column.is_not_null, column.default.as_deref())
    });
    assert_eq!(
        columns.collect::<Vec<_>>(),
        [
            ("key", "UNSIGNED BIG INT", true, None),
            ("check", "", false, None),
            ("it's", "DECIMAL(10, 2)", false, Some("-1.5")),
            ("generated", "", false, Some("'open'")),
            ("parent", "", false, None),
            ("total", "INT", false, None),
        ]
    );
    assert_eq!(
        table.constraints.iter().map(|constraint| &constraint.text).collect::<Vec<_>>(),
        [
            "CHECK (generated NOT NULL)",
            "UNIQUE (generated)",
            "FOREIGN KEY (parent) REFERENCES p ON DELETE SET DEFAULT",
            "PRIMARY KEY (key DESC, check)",
            "UNIQUE (parent COLLATE rtrim) ON CONFLICT IGNORE",
        ]
    );
    assert_eq!(table.name, "a b");
    assert_eq!(table.primary_key, ["key", "check"]);
    assert_eq!(table.unique_keys, [["generated"], ["parent"]]);
    assert_eq!(table.constraints[3].name.as_deref(), Some("pk"));
    assert_eq!(table.columns[3].collation.as_deref(), Some("nocase"));
    assert!(table.is_without_rowid && table.column("TOTAL").unwrap().is_generated);
}

#[test]
fn damaged_definitions_cause_no_panic() {
    for cut in 0..UNUSUAL_TABLE.len() {
        for rest in ["", ")", &UNUSUAL_TABLE[cut + 1..]] {
            let sql = format!("{}{rest}", &UNUSUAL_TABLE[..cut]);
            TableDefinition::parse(&sql);
            assert!(same_definition(&sql, &format!(" {sql}")));
        }
    }
}

#[test]
fn only_an_integer_primary_key_is_the_row_id() {
    for (body, is_alias) in [
        ("(id integer PRIMARY KEY)", true),
        ("(id \"INTEGER\", PRIMARY KEY (id DESC AUTOINCREMENT)) STRICT", true),
        ("(id INTEGER PRIMARY KEY DESC)", false),
        ("(id INT PRIMARY KEY)", false),
        ("(id INTEGER PRIMARY KEY) STRICT, WITHOUT ROWID", false),
    ] {
        let table = TableDefinition::parse(&format!("CREATE TABLE t{body}")).unwrap();
        assert_eq!(table.rowid_alias.is_some(), is_alias, "{body}");
    }
}

#[test]
fn indexes_and_virtual_tables_are_described() {
    let sql = "CREATE UNIQUE INDEX i ON t ([a] COLLATE nocase DESC, max(a, b), b + 1) WHERE a > 0";
    let index = IndexDefinition::parse(sql).unwrap();
    assert!(index.is_unique && index.is_partial);
    assert_eq!(index.columns, [Some("a".to_owned()), None, None]);
    assert_eq!(TableDefinition::parse(sql), None);
    let sql = "CREATE VIRTUAL TABLE s USING FTS5(content, content = 'a b')";
    let table = TableDefinition::parse(sql).unwrap();
    assert_eq!(table.module.as_deref(), Some("fts5"));
    assert_eq!(table.module_option("content").as_deref(), Some("a b"));
}

#[test]
fn spelling_is_ignored_except_in_strings() {
    for (left, right, is_same) in [
        ("CREATE TABLE 'T'('a' INT, [b])", "create table \"t\" (`A` int, /* c */ b)", true),
        ("a DEFAULT x", "a DEFAULT 'x'", true),
        ("a DEFAULT \"X\"", "a DEFAULT \"x\"", false),
        ("a DEFAULT NULL", "a DEFAULT \"NULL\"", false),
        ("CHECK (a = 'b')", "CHECK (a = b)", false),
        ("CHECK (a IN ('B'))", "CHECK (a IN ('b'))", false),
        ("CHECK (a IN (\"B\"))", "CHECK (a IN (\"b\"))", false),
    ] {
        assert_eq!(same_definition(left, right), is_same, "{left} and {right}");
    }
}

#[test]
fn a_changed_table_is_described_by_columns_and_constraints() {
    let table = |name: &str, columns: &str| SchemaObject {
        kind: ObjectKind::Table,
        name: name.to_owned(),
        table: name.to_owned(),
        sql: format!("CREATE TABLE {name} ({columns})"),
    };
    let before =
        [table("t", "id INT PRIMARY KEY, a TEXT UNIQUE, b"), table("same", "a"), table("old", "a")];
    let after = [
        table("new", "a"),
        table("SAME", "[a]"),
        table("t", "id int, a TEXT NOT NULL, c INT, PRIMARY KEY (id)"),
    ];
    let changes = compare_schemas(&before, &after);
    let names: Vec<_> = changes.iter().map(|change| &change.object().name).collect();
    assert_eq!(names, ["t", "old", "new"]);
    assert_eq!(
        changes[0].details(),
        [
            "changed column a: TEXT -> TEXT NOT NULL",
            "dropped column b",
            "added column c INT",
            "dropped UNIQUE (a)"
        ]
    );
}
