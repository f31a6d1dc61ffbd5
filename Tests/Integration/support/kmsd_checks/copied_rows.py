"""Rows of kmsd's database in great numbers, which as many requests would make too slowly."""

import sqlite3


def copy_row(database: sqlite3.Connection, table: str, which: str, *changes: dict[str, str]):
    """Adds the row `which` once more for each of `changes`, which all name the columns that have other values."""
    columns = [name for _, name, *_ in database.execute(f"PRAGMA table_info({table})")]
    values = [f":{name}" if name in changes[0] else name for name in columns]
    database.executemany(f"INSERT INTO {table} SELECT {', '.join(values)} FROM {table} WHERE {which}", changes)
