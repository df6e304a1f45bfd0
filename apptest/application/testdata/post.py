"""Sends an email to SES: post.py HOST [CA_FILE]"""
import json, socket, ssl, sys, urllib.request

socket.getaddrinfo(sys.argv[1], 443, socket.AF_INET, flags=socket.AI_ADDRCONFIG)  # as aiohttp asks
content = {"Simple": {"Subject": {"Data": "Hello"}, "Body": {"Text": {"Data": "Hello"}}}}
email = {"FromEmailAddress": "shop@shop.test", "Destination": {"ToAddresses": ["ann@shop.test"]}, "Content": content}
request = urllib.request.Request(f"https://{sys.argv[1]}/v2/email/outbound-emails", json.dumps(email).encode(), {"Content-Type": "application/json", "Authorization": "x"})
urllib.request.urlopen(request, context=ssl.create_default_context(cafile=(sys.argv[2:] or [None])[0]))
