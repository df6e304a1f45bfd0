"""A cron job that retries after each reply, but takes a connection that breaks in the dialogue for a success. FIXED=1 retries that too."""
import os, smtplib
from pathlib import Path

for order in sorted(Path(os.environ["RUN_DIR"]).glob("*.order"), key=os.path.getmtime):
    try:
        with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=600) as smtp:
            try:
                smtp.sendmail("shop@shop.test", order.stem, f"To: {order.stem}\r\nSubject: Receipt\r\n\r\nThank you.")
            except smtplib.SMTPServerDisconnected:
                if os.environ.get("FIXED"):
                    raise
            order.unlink()
    except OSError as error:
        print("cannot send:", error, flush=True)
