"""Uses SQLAlchemy as a user who may read the products and add orders."""

from sqlalchemy import MetaData, Table, insert, inspect, select, update

from database import engine
from scenario import raises

assert inspect(engine).get_table_names() == ["orders", "products"]
orders = Table("orders", MetaData(), autoload_with=engine)
products = orders.metadata.tables["products"]

with engine.begin() as connection:
    product = connection.scalar(select(products.c.id))
    added = connection.scalar(insert(orders).values(product=product).returning(orders.c.id))
    assert added == 1

with raises("update:products.price"), engine.begin() as connection:
    connection.execute(update(products).values(price=0))
