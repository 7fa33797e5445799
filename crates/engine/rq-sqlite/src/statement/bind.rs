//! Binds the parameters of a statement string to its statements, in order.
//!
//! The parameters of a statement string form one flat list. Each statement of the string takes as many items from the
//! front as it has slots; named items of the whole list are visible to all. Reads and writes share this code, so that a
//! statement means the same on both paths. It looks at no value, apart from its length.

use std::{collections::HashMap, ops::Range};

use rq_sql::{
    ErrorKind, Origin, Parameter, SqlError, Value,
    frozen::unicode::{QuotedName, is_letter},
};

use crate::statement::prepared::PreparedStatement;

/// The characters that may precede a name in SQL.
const PREFIXES: [char; 3] = [':', '@', '$'];

/// The parameters of one statement string, being consumed.
#[derive(Debug)]
pub(crate) struct Arguments<'a> {
    parameters: &'a [Parameter],
    consumed: usize,
    /// The named items by their names, once a statement has left an item to another one.
    named: Option<HashMap<&'a [u8], NamedItems>>,
    origin: Origin,
}

/// The items that have one name.
#[derive(Debug, Default)]
struct NamedItems {
    /// Their positions in the list, in ascending order.
    positions: Vec<usize>,
    /// The position of the longest value, until a statement has shown that SQLite accepts it.
    unchecked: Option<usize>,
}

impl NamedItems {
    /// The position of the last item outside of `window`.
    fn last_outside(&self, window: &Range<usize>) -> Option<usize> {
        let last = *self.positions.last()?;
        if last >= window.end {
            return Some(last);
        }
        let before = self.positions.partition_point(|position| *position < window.start);
        self.positions[..before].last().copied()
    }
}

impl<'a> Arguments<'a> {
    /// Checks the names and starts at the first item.
    ///
    /// # Errors
    /// A name that does not begin with a letter.
    pub(crate) fn new(parameters: &'a [Parameter], origin: Origin) -> Result<Self, SqlError> {
        for parameter in parameters {
            if let Some(name) = parameter.name.as_deref()
                && name.chars().next().is_some_and(|first| !is_letter(first))
            {
                let message = format!("name {} does not begin with a letter", QuotedName(name));
                return Err(SqlError::new(ErrorKind::Parameters, message, origin));
            }
        }
        Ok(Self { parameters, consumed: 0, named: None, origin })
    }

    /// Binds the next statement of the string. Unfilled slots are NULL.
    ///
    /// # Errors
    /// Fewer items left than the statement has slots; a value beyond SQLite's size limit.
    pub(crate) fn bind_next(&mut self, statement: &mut PreparedStatement) -> Result<(), SqlError> {
        let slots = statement.parameter_count();
        statement.clear_bindings();
        if slots == 0 {
            return Ok(());
        }
        let left = self.parameters.len() - self.consumed;
        if left < slots {
            let got = match self.origin {
                Origin::Read => left,
                Origin::Write => self.parameters.len(),
            };
            let message = format!("not enough args to execute query: want {slots} got {got}");
            return Err(SqlError::new(ErrorKind::Parameters, message, self.origin));
        }
        let window = self.consumed..self.consumed + slots;
        self.consumed = window.end;
        for (position, parameter) in self.parameters[window.clone()].iter().enumerate() {
            match name_of(parameter) {
                None => self.bind(statement, position + 1, parameter)?,
                Some(name) => self.bind_named(statement, name, parameter)?,
            }
        }
        if slots < self.parameters.len() {
            self.bind_other_items(statement, &window)?;
        }
        Ok(())
    }

    /// Binds the named items outside of the statement's own `window`.
    ///
    /// The effect is that of binding them all in their order, which is an apply rule: the last one of each name wins, and
    /// any of them that is too long fails the statement. The work depends only on the names in the statement.
    fn bind_other_items(
        &mut self,
        statement: &mut PreparedStatement,
        window: &Range<usize>,
    ) -> Result<(), SqlError> {
        let parameters = self.parameters;
        let named = self.named.get_or_insert_with(|| group_by_name(parameters));
        if named.is_empty() {
            return Ok(());
        }

        let mut bindings = Vec::new();
        for (name, slot) in statement.named_slots() {
            let name = PREFIXES.iter().find_map(|prefix| name.strip_prefix(&[*prefix as u8]));
            let Some(items) = name.and_then(|name| named.get_mut(name)) else { continue };
            let Some(last) = items.last_outside(window) else { continue };
            bindings.extend(items.unchecked.take().map(|longest| (slot, longest)));
            bindings.push((slot, last));
        }
        for (slot, position) in bindings {
            self.bind(statement, slot, &parameters[position])?;
        }
        Ok(())
    }

    fn bind_named(
        &self,
        statement: &mut PreparedStatement,
        name: &str,
        parameter: &Parameter,
    ) -> Result<(), SqlError> {
        for prefix in PREFIXES {
            if let Some(index) = statement.parameter_index(&format!("{prefix}{name}")) {
                self.bind(statement, index, parameter)?;
            }
        }
        Ok(())
    }

    fn bind(
        &self,
        statement: &mut PreparedStatement,
        index: usize,
        parameter: &Parameter,
    ) -> Result<(), SqlError> {
        #[cfg(test)]
        tests::count_visit();
        statement
            .bind(index, parameter.value.as_ref())
            .map_err(|error| error.into_sql_error(self.origin))
    }
}

fn group_by_name(parameters: &[Parameter]) -> HashMap<&[u8], NamedItems> {
    let length = |position: usize| match &parameters[position].value {
        Value::Text(bytes) | Value::Blob(bytes) => bytes.len(),
        Value::Null | Value::Integer(_) | Value::Real(_) => 0,
    };
    let mut named = HashMap::<_, NamedItems>::new();
    for (position, parameter) in parameters.iter().enumerate() {
        let Some(name) = name_of(parameter) else { continue };
        let items = named.entry(name.as_bytes()).or_default();
        items.positions.push(position);
        if length(position) > items.unchecked.map_or(0, length) {
            items.unchecked = Some(position);
        }
    }
    named
}

/// The name an item binds by; an empty one makes it positional.
fn name_of(parameter: &Parameter) -> Option<&str> {
    #[cfg(test)]
    tests::count_visit();
    parameter.name.as_deref().filter(|name| !name.is_empty())
}

#[cfg(test)]
mod tests;
