//! Compares the binding of parameters with its definition, and counts its work.

use std::cell::Cell;

use rusqlite::{Connection, limits::Limit};

use super::*;

thread_local! {
    static VISITS: Cell<usize> = const { Cell::new(0) };
}

/// Counts an item that is examined or bound.
pub(super) fn count_visit() {
    VISITS.set(VISITS.get() + 1);
}

fn item(name: &str, value: Value) -> Parameter {
    Parameter { name: Some(name.to_owned()), value }
}

/// What all apply rules prescribe: binds the window, and then every other named item in its order.
fn bind_by_definition(
    arguments: &Arguments<'_>,
    statement: &mut PreparedStatement,
) -> Result<(), SqlError> {
    statement.clear_bindings();
    let window = arguments.consumed..arguments.consumed + statement.parameter_count();
    let others = (0..arguments.parameters.len()).filter(|position| !window.contains(position));
    for position in window.clone().chain(others) {
        let parameter = &arguments.parameters[position];
        match name_of(parameter) {
            Some(name) => arguments.bind_named(statement, name, parameter)?,
            None if window.contains(&position) => {
                arguments.bind(statement, position - window.start + 1, parameter)?;
            }
            None => {}
        }
    }
    Ok(())
}

#[test]
fn every_short_list_has_the_effect_and_the_error_of_the_definition() {
    const ITEMS: u32 = 5;
    let connection = Connection::open_in_memory().unwrap();
    let mut statements = ["SELECT :a", "SELECT @a, $a", "SELECT ?, :b", "SELECT :b, :a"]
        .map(|sql| PreparedStatement::internal(&connection, sql).unwrap());
    connection.set_limit(Limit::SQLITE_LIMIT_LENGTH, 100).unwrap();
    let row = |statement: &mut PreparedStatement| {
        assert!(statement.step().unwrap());
        let row = statement.owned_row();
        statement.reset();
        row
    };

    // Each digit of `case` in base 4 chooses an item.
    for case in 0..4_u32.pow(ITEMS) {
        let choose = |position: u32| match case / 4_u32.pow(position) % 4 {
            0 => item("", Value::Integer(position.into())),
            1 => item("a", Value::text("x".repeat(5 - position as usize))),
            2 => item("b", Value::Integer(position.into())),
            _ => item("a", Value::Blob(vec![0; 101])),
        };
        let parameters: Vec<_> = (0..ITEMS).map(choose).collect();
        for order in [[0, 1, 2], [2, 3, 0], [3, 0, 1], [0, 0, 0]] {
            let mut arguments = Arguments::new(&parameters, Origin::Write).unwrap();
            for index in order {
                let statement = &mut statements[index];
                let expected = bind_by_definition(&arguments, statement).map(|()| row(statement));
                let actual = arguments.bind_next(statement).map(|()| row(statement));
                assert_eq!(actual, expected, "{parameters:?} {order:?}");
                if actual.is_err() {
                    break;
                }
            }
        }
    }
}

#[test]
fn the_work_grows_with_the_number_of_items() {
    const ITEMS: usize = 3000;
    let connection = Connection::open_in_memory().unwrap();
    let names: [fn(usize) -> String; 3] =
        [|_| String::new(), |_| "a".to_owned(), |index| format!("a{index}")];
    for name in names {
        let parameters: Vec<_> =
            (0..ITEMS).map(|index| item(&name(index), Value::text("x"))).collect();
        let mut statement = PreparedStatement::internal(&connection, "SELECT :a").unwrap();
        let mut arguments = Arguments::new(&parameters, Origin::Write).unwrap();

        VISITS.set(0);
        for _ in 0..ITEMS {
            arguments.bind_next(&mut statement).unwrap();
        }
        assert!(VISITS.get() <= 5 * ITEMS, "{:?}: {}", name(0), VISITS.get());
    }
}
