"""Every fourth customer reads French, but the greeting keeps the language of the first email. FIXED=1 does not keep it."""
import os, smtplib, time
from pathlib import Path

ENGLISH = ("Your order", "Hello", "thank you for your order.")
FRENCH = ("Votre commande", "Bonjour", "merci pour votre commande.")
greeting = None

while True:
    time.sleep(0.1)
    for order in sorted(Path(os.environ["RUN_DIR"]).glob("*.order"), key=os.path.getmtime):
        number, to = order.stem.split()
        subject, own_greeting, thanks = ENGLISH if int(number) % 4 else FRENCH
        if greeting is None or os.environ.get("FIXED"):
            greeting = own_greeting
        try:
            with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=600) as smtp:
                smtp.sendmail("shop@shop.test", to, f"To: {to}\r\nSubject: {subject} {number}\r\n\r\n{greeting} Buyer {number}, {thanks}")
                order.unlink()
        except OSError as error:
            print("cannot send:", error, flush=True)
