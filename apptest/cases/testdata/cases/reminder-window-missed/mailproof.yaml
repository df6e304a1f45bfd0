env: {DATA: $RUN_DIR, TWILIO_URL: $FAKE_API_URL}
prepare: php app.php migrate
processes:
  cron: {run: php app.php remind, again: 1s}
order: php app.php book $N $PHONE
expect: php app.php phones
quiet: 2s
within: 15s
outage: 4h
