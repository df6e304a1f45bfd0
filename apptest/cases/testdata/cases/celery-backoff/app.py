"""A correct Celery task: it retries every temporary error after DELAY seconds. DROP=1 gives up instead."""

import os
import smtplib
import sys

from celery import Celery  # type: ignore

app = Celery("app", broker=os.environ.get("RABBITMQ_URL") or os.environ["REDIS_URL"])
DELAY = int(os.environ.get("DELAY", "300"))


@app.task(name="receipt", acks_late=True, autoretry_for=(OSError,), retry_backoff=DELAY, retry_jitter=False, max_retries=8)
def receipt(email: str) -> None:
    try:
        with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=30) as smtp:
            smtp.sendmail("shop@example.com", email, f"To: {email}\r\nSubject: Receipt\r\n\r\nThank you.\r\n")
    except OSError:
        if not os.environ.get("DROP"):
            raise


if __name__ == "__main__":
    receipt.delay(sys.argv[1])
