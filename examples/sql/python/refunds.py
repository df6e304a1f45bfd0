import psycopg
from psycopg.types.json import Json


def refund(db: psycopg.Connection, order: str, customer: str, amount: str) -> bool:
    email = {"key": f"refund-{order}", "to": customer, "template": "refund", "data": {"amount": amount}}
    try:
        with db.transaction():
            db.execute("INSERT INTO refunds (id) VALUES (%s) ON CONFLICT DO NOTHING", [order])
            db.execute("SELECT mailproof.cancel_email(%s)", [f"reminder-{order}"])
            db.execute("SELECT mailproof.request_email(%s)", [Json(email)])
    except psycopg.Error as error:
        if error.sqlstate == "MP409":
            return False
        raise
    return True
