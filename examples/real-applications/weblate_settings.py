"""Weblate's example settings, with the test's servers. The queue and mail settings are Weblate's own."""

import os

from weblate.settings_example import *
from weblate.settings_example import CACHES, DATABASES, STORAGES

e = os.environ
DEBUG = False
SECRET_KEY = "only-for-this-test-" * 3
SITE_DOMAIN = f"127.0.0.1:{e['PORT']}"
SITE_URL = f"http://{SITE_DOMAIN}"
DATA_DIR = os.path.abspath("data")
CACHE_DIR = f"{DATA_DIR}/cache"
STATIC_ROOT, MEDIA_ROOT = f"{CACHE_DIR}/static", f"{DATA_DIR}/media"
STORAGES["staticfiles"] = {"BACKEND": "django.contrib.staticfiles.storage.StaticFilesStorage"}
DATABASES["default"].update(NAME=e["PGDATABASE"], USER=e["PGUSER"], PASSWORD=e["PGPASSWORD"], HOST=e["PGHOST"], PORT=e["PGPORT"])
CELERY_BROKER_URL = CELERY_RESULT_BACKEND = f"redis://{e['REDIS_HOST']}:{e['REDIS_PORT']}"
CACHES["default"]["LOCATION"] = f"{CELERY_BROKER_URL}/1"
CACHES["avatar"]["LOCATION"] = f"{CACHE_DIR}/avatar"
EMAIL_HOST, EMAIL_PORT = e["SMTP_HOST"], int(e["SMTP_PORT"])
ENABLE_AVATARS = REGISTRATION_CAPTCHA = False
RATELIMIT_REGISTRATION_ATTEMPTS = 100000  # all customers have one IP address
OTP_WEBAUTHN_RP_ID, OTP_WEBAUTHN_ALLOWED_ORIGINS = "localhost", ["https://localhost"]
BACKGROUND_ADMIN_CHECKS = False  # they include an update check
