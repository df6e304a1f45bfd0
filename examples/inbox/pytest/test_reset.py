import os
import uuid

import requests

INBOX = os.environ.get("INBOX_URL", "http://127.0.0.1:8025")
APP = os.environ.get("APP_URL", "http://127.0.0.1:3000")


def test_reset_email_survives_a_451():
    to = f"{uuid.uuid4()}@shop.test"
    rule = {"match": {"recipient": to}, "action": {"stage": "rcpt", "kind": "reply", "code": 451}, "count": 1}
    requests.post(f"{INBOX}/rules", json=rule).raise_for_status()

    requests.post(APP, data={"email": to}).raise_for_status()

    email = requests.get(f"{INBOX}/wait", params={"recipient": to, "timeout": "20s"})
    assert email.ok, email.text
    assert "Choose a new password" in requests.get(email.json()["Link"]).text

    refused = requests.get(f"{INBOX}/ledger", params={"recipient": to, "injected": "true"}).json()
    assert [row["code"] for row in refused["rows"]] == [451]
    found = requests.get(f"{INBOX}/api/v1/search", params={"query": f"to:{to}"}).json()
    assert found["messages_count"] == 1
