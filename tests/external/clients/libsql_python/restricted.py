"""Uses SQLAlchemy as a user who may read the products and add orders."""

from sqlalchemy import MetaData, Table, create_engine, insert, inspect, select, update

from scenario import TOKEN, URL

engine = create_engine(URL.replace("http:", "sqlite+libsql:"), connect_args={"auth_token": TOKEN})
assert inspect(engine).get_table_names() == ["orders", "products"]
orders = Table("orders", MetaData(), autoload_with=engine)
products = orders.metadata.tables["products"]

with engine.begin() as connection:
    product = connection.scalar(select(products.c.id))
    added = connection.scalar(insert(orders).values(product=product).returning(orders.c.id))
    assert added == 1

refusal = ""
try:
    with engine.begin() as connection:
        connection.execute(update(products).values(price=0))
except ValueError as error:
    refusal = str(error)
assert "update:products.price" in refusal, refusal
