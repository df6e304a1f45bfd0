"""main.py ORDER CUSTOMER AMOUNT, with the database in libpq's variables."""

import sys

import psycopg
from refunds import refund

with psycopg.connect(autocommit=True) as db:
    try:
        print(str(refund(db, *sys.argv[1:])).lower())
    except psycopg.Error as error:
        print(error.sqlstate or error)
