//! Generates queries whose results SQL defines, whatever their plan.
//!
//! So there is no bare column beside an aggregate, a LIMIT follows an ORDER BY of all columns, and a
//! window that counts rows is ordered by all columns too.

use super::schemas::{COLUMNS, Index, Schema};
use crate::hostile::Rng;

/// The tables and subqueries of one statement. This bounds the time of its nested loops.
const SOURCES: u32 = 4;

/// Generates one statement.
pub(super) struct Generator<'a> {
    dice: &'a mut Rng,
    schema: &'a Schema,
    sources_left: u32,
    aliases: u32,
    /// Whether the statement has defined the CTE `cte`.
    has_cte: bool,
}

/// A table or subquery that expressions may refer to.
#[derive(Clone)]
struct Source<'a> {
    alias: String,
    /// An index of the table. Most conditions are written so that a plan can use it.
    index: Option<&'a Index>,
}

/// Where the result of a query goes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Client,
    Subquery,
}

impl<'a> Generator<'a> {
    pub(super) fn new(dice: &'a mut Rng, schema: &'a Schema) -> Self {
        Self { dice, schema, sources_left: SOURCES, aliases: 0, has_cte: false }
    }

    /// Returns a statement, and whether it defines the order of its rows.
    pub(super) fn statement(mut self) -> (String, bool) {
        if self.dice.chance(30)
            && let Some(lookup) = self.lookup()
        {
            return (lookup, true);
        }

        let mut with = String::new();
        if self.dice.chance(15) {
            let hint = self.dice.pick(&["", "", "MATERIALIZED ", "NOT MATERIALIZED "]);
            with = format!("WITH cte AS {hint}({}) ", self.subquery(4, &[]));
            self.has_cte = true;
        }
        let width = *self.dice.pick(&[&1, &1, &2, &3]);
        let query = self.compound(width, &[], Use::Client);
        if self.dice.chance(60) {
            return (format!("{with}{query}"), false);
        }
        (format!("{with}{query}{}{}", self.order_by_all(width), self.limit()), true)
    }

    /// A query for the first values of an index's last column, which has many special plans. `None`
    /// if the chosen table has no index.
    fn lookup(&mut self) -> Option<String> {
        let (table, source) = self.table();
        let index = source.index?;
        let (last, leading) = index.terms.split_last()?;
        let column = source.qualify(last);
        let mut parts = Vec::from_iter(index.condition.clone());
        parts.extend(leading.iter().map(|term| self.equality(term)));
        if parts.is_empty() {
            parts.push(self.equality(last));
        }

        let rest = format!("FROM {table} WHERE {}", source.qualify(&parts.join(" AND ")));
        Some(match self.dice.pick(&["min", "min", "max", ""]) {
            "" => format!("SELECT {column} {rest}{} LIMIT 2", self.order_by_all(1)),
            function => format!("SELECT {function}({column}) {rest}"),
        })
    }

    fn subquery(&mut self, width: usize, outer: &[Source<'a>]) -> String {
        let query = self.compound(width, outer, Use::Subquery);
        match self.dice.below(10) {
            0 => format!("{query} ORDER BY 1{}", self.direction()),
            1 if self.may_choose(Use::Subquery) => {
                format!("{query}{}{}", self.order_by_all(width), self.limit())
            }
            _ => query,
        }
    }

    /// Whether a query may keep one of several equal values; see [`Schema::has_equivalents`].
    fn may_choose(&self, usage: Use) -> bool {
        usage == Use::Client || !self.schema.has_equivalents
    }

    fn compound(&mut self, width: usize, outer: &[Source<'a>], usage: Use) -> String {
        let first = self.select(width, outer, usage);
        // The affinity of a compound's column is that of any of its arms.
        if self.schema.has_equivalents || self.sources_left == 0 || self.dice.chance(85) {
            return first;
        }
        let operator = self.dice.pick(&["UNION ALL", "UNION ALL", "UNION", "INTERSECT", "EXCEPT"]);
        format!("{first} {operator} {}", self.select(width, outer, usage))
    }

    fn select(&mut self, width: usize, outer: &[Source<'a>], usage: Use) -> String {
        let (from, own) = self.from(outer);
        let visible = [outer, &own].concat();
        let mut filter = String::new();
        if self.dice.chance(80) {
            filter = format!(" WHERE {}", self.filter(&own, &visible));
        }

        let mut tail = String::new();
        let may_choose = self.may_choose(usage);
        let mut columns: Vec<_> = match self.dice.below(10) {
            0..3 if may_choose => (0..width).map(|_| self.aggregate(&own)).collect(),
            3..5 if may_choose => self.grouped_columns(width, &own, &mut tail),
            5 if !self.schema.has_equivalents => self.window_columns(width, &own, &mut tail),
            _ => (0..width).map(|_| self.result(&own, &visible)).collect(),
        };
        for (column, name) in columns.iter_mut().zip(COLUMNS) {
            *column = format!("{column} AS {name}");
        }
        let distinct = if may_choose && self.dice.chance(20) { "DISTINCT " } else { "" };
        format!("SELECT {distinct}{} FROM {from}{filter}{tail}", columns.join(", "))
    }

    fn from(&mut self, outer: &[Source<'a>]) -> (String, Vec<Source<'a>>) {
        let (mut text, first) = self.source(outer);
        let mut own = vec![first];
        while self.sources_left > 0 && self.dice.chance(30) {
            let kinds =
                ["JOIN", "JOIN", "CROSS JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"];
            let kind = self.dice.pick(&kinds);
            let (right, source) = self.source(outer);
            let equality = format!("{} = {}", self.term(&source), self.column(&own));
            own.push(source);
            let condition = match self.dice.below(10) {
                0..5 => equality,
                5..8 => format!("{equality} AND {}", self.condition(&own, 1)),
                _ => self.condition(&own, 2),
            };
            text = format!("{text} {kind} {right} ON {condition}");
        }
        (text, own)
    }

    fn source(&mut self, outer: &[Source<'a>]) -> (String, Source<'a>) {
        self.sources_left = self.sources_left.saturating_sub(1);
        let relation = if self.has_cte && self.dice.chance(60) {
            "cte".to_owned()
        } else if self.sources_left > 0 && self.dice.chance(20) {
            format!("({})", self.subquery(4, outer))
        } else {
            return self.table();
        };
        self.with_alias(&relation, None)
    }

    fn table(&mut self) -> (String, Source<'a>) {
        let number = self.position(self.schema.tables.len());
        let indexes = &self.schema.tables[number].indexes;
        let index = indexes.get(self.position(indexes.len().max(1)));
        self.with_alias(&format!("t{number}"), index)
    }

    fn with_alias(&mut self, relation: &str, index: Option<&'a Index>) -> (String, Source<'a>) {
        self.aliases += 1;
        let alias = format!("s{}", self.aliases);
        (format!("{relation} AS {alias}"), Source { alias, index })
    }

    /// A WHERE clause. Half of them constrain the first columns of an index.
    fn filter(&mut self, own: &[Source<'a>], visible: &[Source<'a>]) -> String {
        let source = self.pick(own);
        let index = match source.index {
            Some(index) if self.dice.chance(60) => index,
            _ => return self.condition(visible, 2),
        };
        let count = match self.dice.below(4) {
            0 => 1 + self.position(index.terms.len()),
            _ => (index.terms.len() - 1).max(1),
        };

        let mut parts = Vec::from_iter(index.condition.clone());
        for term in &index.terms[..count] {
            let is_equality = self.dice.chance(80);
            parts.push(if is_equality {
                self.equality(term)
            } else {
                self.comparison(term, visible)
            });
        }
        let mut filter = source.qualify(&parts.join(" AND "));
        if self.dice.chance(25) {
            filter = format!("{filter} AND {}", self.condition(visible, 1));
        }
        filter
    }

    fn equality(&mut self, term: &str) -> String {
        if self.dice.chance(50) {
            format!("{term} = {}", self.value())
        } else {
            format!("{term} IN ({})", self.values())
        }
    }

    fn condition(&mut self, sources: &[Source<'a>], depth: u32) -> String {
        let may_nest = self.sources_left > 0;
        let not = self.dice.pick(&["", "", "NOT "]);
        match self.dice.below(20) {
            0..6 if depth > 0 => {
                let left = self.condition(sources, depth - 1);
                let operator = self.dice.pick(&["AND", "OR"]);
                format!("{not}({left} {operator} {})", self.condition(sources, depth - 1))
            }
            6 if may_nest => format!("{not}EXISTS ({})", self.subquery(1, sources)),
            7 if may_nest => {
                format!("{} {not}IN ({})", self.column(sources), self.subquery(1, sources))
            }
            8 if may_nest => {
                format!("{} {not}IN ({})", self.pair(sources), self.subquery(2, sources))
            }
            9 => {
                let left = self.pair(sources);
                format!("{left} {} ({}, {})", self.operator(), self.value(), self.value())
            }
            _ => {
                let left = self.expression(sources);
                self.comparison(&left, sources)
            }
        }
    }

    fn comparison(&mut self, left: &str, sources: &[Source<'a>]) -> String {
        let not = self.dice.pick(&["", "", "NOT "]);
        match self.dice.below(12) {
            0 => format!("{left} IS {not}NULL"),
            1..3 => format!("{left} {not}IN ({})", self.values()),
            3 => format!("{left} {not}BETWEEN {} AND {}", self.value(), self.value()),
            4..7 => format!("{left} {} {}", self.operator(), self.column(sources)),
            7 if self.sources_left > 0 => {
                format!("{left} {} {}", self.operator(), self.scalar_subquery(sources))
            }
            _ => format!("{left} {} {}", self.operator(), self.value()),
        }
    }

    fn scalar_subquery(&mut self, outer: &[Source<'a>]) -> String {
        if self.schema.has_equivalents {
            return format!("(SELECT count(*) FROM ({}))", self.subquery(1, outer));
        }
        let query = self.compound(1, outer, Use::Subquery);
        format!("({query}{} LIMIT 1{})", self.order_by_all(1), self.offset())
    }

    fn result(&mut self, own: &[Source<'a>], visible: &[Source<'a>]) -> String {
        match self.dice.below(20) {
            0 if self.sources_left > 0 => self.scalar_subquery(visible),
            1 => format!("({})", self.condition(visible, 0)),
            2 => self.column(visible),
            3 => self.value().to_owned(),
            _ => self.expression(own),
        }
    }

    fn aggregate(&mut self, own: &[Source<'a>]) -> String {
        let source = self.pick(own);
        // After the columns that a filter constrains, an index is sorted by its last one.
        let argument = match source.index {
            Some(index) if self.dice.chance(50) => {
                source.qualify(&index.terms[index.terms.len() - 1])
            }
            _ => self.expression(own),
        };
        let call = match self.dice.below(10) {
            0..3 => format!("min({argument})"),
            3..5 => format!("max({argument})"),
            5 => "count(*)".to_owned(),
            6..8 => {
                format!("{}(DISTINCT {argument})", self.dice.pick(&["count", "count", "total"]))
            }
            _ => format!("{}({argument})", self.dice.pick(&["count", "sum", "total"])),
        };
        // max() may keep 'x' or 'X', which DISTINCT and ORDER BY must then not tell apart.
        let collation = if self.schema.has_equivalents { " COLLATE NOCASE" } else { "" };
        format!("{call}{}{collation}", self.filter_clause(own))
    }

    fn filter_clause(&mut self, own: &[Source<'a>]) -> String {
        if self.dice.chance(80) {
            return String::new();
        }
        format!(" FILTER (WHERE {} {} {})", self.column(own), self.operator(), self.value())
    }

    fn grouped_columns(
        &mut self,
        width: usize,
        own: &[Source<'a>],
        tail: &mut String,
    ) -> Vec<String> {
        let keys: Vec<_> = (0..=self.dice.below(2)).map(|_| self.expression(own)).collect();
        *tail = format!(" GROUP BY {}", keys.join(", "));
        if self.dice.chance(30) {
            let left = match self.dice.below(3) {
                _ if self.schema.has_equivalents => "count(*)".to_owned(),
                0 => keys[0].clone(),
                _ => self.aggregate(own),
            };
            *tail = format!("{tail} HAVING {left} {} {}", self.operator(), self.value());
        }

        let mut columns = Vec::new();
        for position in 0..width {
            columns.push(match keys.get(position) {
                Some(key) if self.dice.chance(70) => key.clone(),
                _ => self.aggregate(own),
            });
        }
        columns
    }

    /// All functions share one window, so that they agree on the order of identical rows.
    fn window_columns(
        &mut self,
        width: usize,
        own: &[Source<'a>],
        tail: &mut String,
    ) -> Vec<String> {
        let unit = self.dice.pick(&["ROWS", "RANGE", "GROUPS"]);
        let mut order = vec![format!("{}{}", self.column(own), self.direction())];
        if unit == "ROWS" {
            order.extend(
                own.iter().flat_map(|source| COLUMNS.map(|it| format!("{}.{it}", source.alias))),
            );
        }
        let mut partition = String::new();
        if self.dice.chance(40) {
            partition = format!("PARTITION BY {} ", self.column(own));
        }
        let bounds = [
            "UNBOUNDED PRECEDING",
            "2 PRECEDING",
            "1 PRECEDING",
            "CURRENT ROW",
            "1 FOLLOWING",
            "2 FOLLOWING",
            "UNBOUNDED FOLLOWING",
        ];
        let start = self.position(bounds.len() - 1);
        let end = (start + self.position(bounds.len() - start)).max(1);
        let exclusion = self.dice.pick(&["", "", "", " EXCLUDE CURRENT ROW", " EXCLUDE TIES"]);
        *tail = format!(
            " WINDOW w AS ({partition}ORDER BY {} {unit} BETWEEN {} AND {}{exclusion})",
            order.join(", "),
            bounds[start],
            bounds[end]
        );

        let mut columns = Vec::new();
        for _ in 0..width {
            let argument = self.column(own);
            columns.push(match self.dice.below(8) {
                0..2 => argument,
                2 => format!("{}() OVER w", self.dice.pick(&["rank", "dense_rank"])),
                3 if unit == "ROWS" => {
                    let functions = ["lag", "lead", "first_value", "last_value"];
                    format!("{}({argument}) OVER w", self.dice.pick(&functions))
                }
                _ => {
                    let function = self.dice.pick(&["count", "sum", "min", "max"]);
                    format!("{function}({argument}){} OVER w", self.filter_clause(own))
                }
            });
        }
        columns
    }

    fn expression(&mut self, sources: &[Source<'a>]) -> String {
        let source = self.pick(sources);
        let term = self.term(source);
        match self.dice.below(20) {
            0 => format!("({term} + {})", self.column(sources)),
            1 => format!("coalesce({term}, {})", self.value()),
            2 => format!("iif({term} > 1, {}, {})", self.column(sources), self.value()),
            3 if self.schema.has_equivalents => {
                format!("{term} COLLATE {}", self.dice.pick(&["BINARY", "NOCASE"]))
            }
            _ => term,
        }
    }

    /// A column of a source, or an expression of its index.
    fn term(&mut self, source: &Source<'a>) -> String {
        match source.index {
            Some(index) if self.dice.chance(50) => source.qualify(self.pick(&index.terms)),
            _ => self.column(std::slice::from_ref(source)),
        }
    }

    fn column(&mut self, sources: &[Source<'a>]) -> String {
        format!("{}.{}", self.pick(sources).alias, self.dice.pick(&COLUMNS))
    }

    fn pair(&mut self, sources: &[Source<'a>]) -> String {
        format!("({}, {})", self.column(sources), self.column(sources))
    }

    fn order_by_all(&mut self, width: usize) -> String {
        let first = self.position(width);
        let terms =
            (0..width).map(|it| format!("{}{}", (first + it) % width + 1, self.direction()));
        format!(" ORDER BY {}", terms.collect::<Vec<_>>().join(", "))
    }

    fn direction(&mut self) -> &'static str {
        self.dice.pick(&["", "", "", " DESC", " DESC", " NULLS LAST", " DESC NULLS FIRST"])
    }

    fn limit(&mut self) -> String {
        if self.dice.chance(50) {
            return String::new();
        }
        format!(" LIMIT {}{}", 1 + self.dice.below(4), self.offset())
    }

    fn offset(&mut self) -> &'static str {
        self.dice.pick(&["", "", " OFFSET 1", " OFFSET 3"])
    }

    fn operator(&mut self) -> &'static str {
        self.dice.pick(&["=", "=", "=", "<", "<=", ">", ">=", "<>", "IS", "IS NOT"])
    }

    fn value(&mut self) -> &'static str {
        self.schema.value(self.dice)
    }

    fn values(&mut self) -> String {
        (0..2 + self.dice.below(3)).map(|_| self.value()).collect::<Vec<_>>().join(", ")
    }

    fn pick<'b, T>(&mut self, choices: &'b [T]) -> &'b T {
        &choices[self.position(choices.len())]
    }

    fn position(&mut self, count: usize) -> usize {
        usize::try_from(self.dice.below(count as u64)).unwrap()
    }
}

impl Source<'_> {
    /// Makes an expression of an index refer to this source.
    fn qualify(&self, term: &str) -> String {
        term.replace('@', &format!("{}.", self.alias))
    }
}
