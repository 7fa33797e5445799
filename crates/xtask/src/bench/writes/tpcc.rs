//! TPC-C's new-order and payment, for one warehouse. Keys are uniformly distributed, every order
//! has ten lines, and the columns that neither transaction uses are left out.

const DISTRICTS: u32 = 10;
const CUSTOMERS_PER_DISTRICT: u32 = 3000;
const ITEMS: u32 = 100_000;
const LINES: u32 = 10;

pub(super) fn tables() -> Vec<String> {
    let tables = [
        "warehouse (id INTEGER PRIMARY KEY, name TEXT, tax REAL, ytd BIGINT)",
        "district (id INTEGER PRIMARY KEY, name TEXT, tax REAL, ytd BIGINT, next_order INTEGER)",
        "customer (id INTEGER PRIMARY KEY, name TEXT, discount REAL, balance BIGINT, payments INTEGER)",
        "item (id INTEGER PRIMARY KEY, name TEXT, price INTEGER)",
        "stock (id INTEGER PRIMARY KEY, quantity INTEGER, ytd INTEGER, orders INTEGER, data TEXT)",
        "customer_order (district INTEGER, id INTEGER, customer INTEGER, time TIMESTAMP, \
         PRIMARY KEY (district, id))",
        "new_order (district INTEGER, id INTEGER, PRIMARY KEY (district, id))",
        "order_line (district INTEGER, order_id INTEGER, number INTEGER, item INTEGER, \
         quantity INTEGER, PRIMARY KEY (district, order_id, number))",
        "payment (district INTEGER, customer INTEGER, amount INTEGER, time TIMESTAMP)",
    ];
    tables.map(|table| format!("CREATE TABLE {table}")).to_vec()
}

/// The tables that are filled, each with its number of rows, and the values after the ID.
pub(super) fn contents() -> Vec<(&'static str, u32, String)> {
    vec![
        ("warehouse", 1, "'main', 0.1, 0".to_owned()),
        ("district", DISTRICTS, "'district', 0.1, 0, 1".to_owned()),
        ("customer", DISTRICTS * CUSTOMERS_PER_DISTRICT, "'customer', 0.2, 0, 0".to_owned()),
        ("item", ITEMS, "'item', 100".to_owned()),
        ("stock", ITEMS, format!("50, 0, 0, '{:50}'", "")),
    ]
}

/// The random variables, each with its maximum.
pub(super) fn variables() -> Vec<(String, u32)> {
    let common = [
        ("district", DISTRICTS),
        ("customer", DISTRICTS * CUSTOMERS_PER_DISTRICT),
        ("quantity", 10),
        ("amount", 5000),
    ];
    let items = (1..=LINES).map(|line| (format!("item{line}"), ITEMS));
    common.into_iter().map(|(name, max)| (name.to_owned(), max)).chain(items).collect()
}

pub(super) fn new_order() -> Vec<String> {
    let head = [
        "SELECT discount, c.name, tax FROM customer c, warehouse w WHERE c.id = :customer AND w.id = 1",
        "SELECT next_order AS id, tax FROM district WHERE id = :district",
        "UPDATE district SET next_order = :id + 1 WHERE id = :district",
        "INSERT INTO customer_order VALUES (:district, :id, :customer, CURRENT_TIMESTAMP)",
        "INSERT INTO new_order VALUES (:district, :id)",
    ];
    // The queries return the order's ID, because `rqctl bench` keeps only the latest value.
    let lines = (1..=LINES).flat_map(|line| {
        [
            format!("SELECT :id, price, name FROM item WHERE id = :item{line}"),
            format!("SELECT :id, quantity, data FROM stock WHERE id = :item{line}"),
            format!(
                "UPDATE stock SET quantity = quantity - :quantity + CASE WHEN quantity < \
                 :quantity + 10 THEN 91 ELSE 0 END, ytd = ytd + :quantity, orders = orders + 1 \
                 WHERE id = :item{line}"
            ),
            format!(
                "INSERT INTO order_line VALUES (:district, :id, {line}, :item{line}, :quantity)"
            ),
        ]
    });
    head.into_iter().map(str::to_owned).chain(lines).collect()
}

pub(super) fn payment() -> Vec<String> {
    let statements = [
        "UPDATE warehouse SET ytd = ytd + :amount WHERE id = 1",
        "SELECT name FROM warehouse WHERE id = 1",
        "UPDATE district SET ytd = ytd + :amount WHERE id = :district",
        "SELECT name FROM district WHERE id = :district",
        "SELECT balance AS id, name FROM customer WHERE id = :customer",
        "UPDATE customer SET balance = :id - :amount, payments = payments + 1 WHERE id = :customer",
        "INSERT INTO payment VALUES (:district, :customer, :amount, CURRENT_TIMESTAMP)",
    ];
    statements.map(str::to_owned).to_vec()
}
