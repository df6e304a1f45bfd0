"""pretix's two periodic mail tasks in one lasting process: each start of runperiodic costs seconds of CPU."""

import os
import time

import django
from django.core.management import call_command

os.environ["DJANGO_SETTINGS_MODULE"] = "pretix.settings"
django.setup()
while True:
    call_command(
        "runperiodic", tasks=",".join(f"pretix.base.services.mail.retry_stuck_{s}_mails" for s in ("inflight", "queued"))
    )
    time.sleep(1)
