"""Makes each call of a JSON file at the same time, with default settings, and prints what the caller sees."""
import json
import os
import sys
import threading
import time
from collections.abc import Callable
from importlib.metadata import version
from typing import Any

import boto3
import postmark
import sendgrid
from mailgun.client import Client as Mailgun
from twilio.rest import Client as Twilio

FROM, SUBJECT, TEXT = "shop@shop.test", "Your ticket", "Thank you"
CONTENT = {"Subject": {"Data": SUBJECT}, "Body": {"Text": {"Data": TEXT}}}
ses1, ses2 = boto3.client("ses"), boto3.client("sesv2")


def listed(results: list[Any]) -> str:
    return "returns " + ", ".join(map(str, results))


def ses_v1(to: list[str]) -> str:
    if len(to) == 1:
        ses1.send_email(Source=FROM, Destination={"ToAddresses": to}, Message=CONTENT)
        return "success"
    entries = [{"Destination": {"ToAddresses": [one]}} for one in to]
    reply = ses1.send_bulk_templated_email(Source=FROM, Template="ticket", DefaultTemplateData="{}", Destinations=entries)
    return listed([r["Status"] for r in reply["Status"]])


def ses_v2(to: list[str]) -> str:
    if len(to) == 1:
        ses2.send_email(FromEmailAddress=FROM, Destination={"ToAddresses": to}, Content={"Simple": CONTENT})
        return "success"
    entries = [{"Destination": {"ToAddresses": [one]}} for one in to]
    content = {"Template": {"TemplateName": "ticket", "TemplateData": "{}"}}
    reply = ses2.send_bulk_email(FromEmailAddress=FROM, DefaultContent=content, BulkEmailEntries=entries)
    return listed([r["Status"] for r in reply["BulkEmailEntryResults"]])


def by_status(status: int) -> str:
    return "success" if status < 300 else f"returns status {status}"


def by_sendgrid(to: list[str]) -> str:
    return by_status(sendgrid.SendGridAPIClient("SG.dummy").send(sendgrid.Mail(FROM, to[0], SUBJECT, TEXT)).status_code)


def by_twilio(to: list[str]) -> str:
    Twilio("AC" + "0" * 32, "dummy").messages.create(to=to[0], from_="+15005550006", body=TEXT)
    return "success"


def by_mailgun(to: list[str]) -> str:
    data = {"from": FROM, "to": to[0], "subject": SUBJECT, "text": TEXT}
    return by_status(Mailgun(auth=("api", "dummy")).messages.create(data=data, domain="shop.test").status_code)


def by_postmark(to: list[str]) -> str:
    outbound = postmark.sync.ServerClient("dummy").outbound
    emails = [{"sender": FROM, "to": one, "subject": SUBJECT, "text_body": TEXT} for one in to]
    if len(to) == 1:
        outbound.send(emails[0])
        return "success"
    return listed([r.error_code for r in outbound.send_batch(emails)])


SENDERS: dict[str, Callable[[list[str]], str]] = {
    "SES v1": ses_v1, "SES v2": ses_v2, "SendGrid": by_sendgrid, "Twilio": by_twilio, "Mailgun": by_mailgun, "Postmark": by_postmark,
}


def make(call: dict[str, Any]) -> None:
    began = time.monotonic()
    try:
        saw = SENDERS[call["API"]](call["To"])
    except Exception as error:  # noqa: BLE001 - the table names whatever an SDK raises
        saw = f"raises `{type(error).__name__}`"
        print(call["To"][0], repr(error), file=sys.stderr)
    call.update(Saw=saw, Seconds=time.monotonic() - began)


def main() -> None:
    with open(sys.argv[1]) as file:
        calls = json.load(file)
    threads = []
    for call in calls:
        call["Version"] = version(call["Package"])
        threads.append(threading.Thread(target=make, args=(call,), daemon=True))
        threads[-1].start()
        threads[-1].join(1)  # so that the first use of an SDK does not delay the other calls
    end = time.monotonic() + float(sys.argv[2])
    for thread in threads:
        thread.join(max(0, end - time.monotonic()))
    print(json.dumps(calls), flush=True)
    os._exit(0)  # some calls never end


main()
