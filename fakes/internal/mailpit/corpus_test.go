package mailpit_test

import "strings"

type email struct {
	from string
	to   []string
	data string
}

func lines(l ...string) string { return strings.Join(l, "\r\n") + "\r\n" }

const png = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg=="

// corpus is sent to both servers, in this order.
var corpus = []email{
	{"bounce@shop.test", []string{"ann@x.test"}, lines(
		"From: Shop <shop@shop.test>", "To: Ann Lee <ann@x.test>", "Subject: Reset your password", "Message-ID: <one@shop.test>",
		"Date: Tue, 04 Mar 2025 10:00:00 +0100", "", "Open https://shop.test/reset?t=abc&u=1", "to choose a new", "password. Your code is 481516.")},
	{"shop@shop.test", []string{"JoAnn@X.test", "carl@y.test", "hidden+audit@z.test"}, lines(
		"From: =?utf-8?q?J=C3=BCrgen_M=C3=BCller?= <shop@shop.test>", "To: JoAnn@X.test", `Cc: "Carl" <carl@y.test>`, "Reply-To: help@shop.test",
		"Subject: =?utf-8?b?R3LDvMOfZSBhdXMgS8O2bG4=?=", "Message-Id: <two@shop.test>", "X-Tags: Welcome, news/letter,,welcome",
		"List-Unsubscribe: <mailto:stop@shop.test>, <https://shop.test/stop?u=2>", "List-Unsubscribe-Post: List-Unsubscribe=One-Click",
		"Content-Type: text/html; charset=utf-8", "Content-Transfer-Encoding: quoted-printable", "",
		"<html><head><title>Secret</title><style>p {color: crimson}</style></head><body><h1>Welcome</h1><p>Please <b>confirm</b> your",
		`address: <a href=3D"https://shop.test/confirm?a=3D1&amp;b=3D2">click here</a></p><ul><li>Gr=C3=BC=C3=9Fe</li><li>two</li></ul>`,
		"<table><tr><td>left</td><td>right</td></tr></table>one<br>two<!-- remark --></body></html>")},
	{"billing@shop.test", []string{"bob+invoice+2025@y.test"}, lines(
		"From: billing@shop.test", "To: bob+invoice+2025@y.test", "Subject: Invoice (March), paid", "Message-ID: <three@shop.test>",
		`Content-Type: multipart/mixed; boundary="m"`, "", "preamble", "--m", "Content-Type: multipart/alternative; boundary=a", "",
		"--a", "Content-Type: text/plain", "", "only in plain", "--a", "Content-Type: multipart/related; boundary=r", "",
		"--r", "Content-Type: text/html", "", `<p>Total 12 EUR</p><img src="cid:logo@shop"><img src='cid:none'>`,
		"--r", "Content-Type: image/png", "Content-ID: <logo@shop>", "Content-Disposition: inline; filename=logo.png", "Content-Transfer-Encoding: base64", "", png,
		"--r--", "--a--", "--m", "Content-Type: application/pdf", "Content-Disposition: attachment; filename*=utf-8''M%C3%A4rz%20bill.pdf",
		"Content-Transfer-Encoding: base64", "", "JVBERi0xLjQK", "--m", "Content-Type: text/csv", "Content-Disposition: attachment", "", "a,b", "--m--")},
	{"", []string{"ann@x.test"}, lines("X-Only: header", "", "No sender, subject or Message-ID.")},
	{"news@paper.test", []string{"a@x.test", "b@x.test"}, lines(
		"From: The Paper", "To: undisclosed-recipients:;", "Subject: Long", " and folded", "Message-ID: five@paper.test", "Date: yesterday",
		"List-Unsubscribe: https://paper.test/stop", "Content-Type: text/plain; charset=iso-8859-1", "Content-Transfer-Encoding: quoted-printable", "",
		strings.Repeat("caf=E9 au lait=\r\n ", 300))},
	{"shop@shop.test", []string{"ann@x.test", "dora@x.test"}, lines(
		"Return-Path: <shop@shop.test>", "From: shop@shop.test", `To: "Lee, Ann" <ann@x.test>`, "Bcc: dora@x.test", "Subject: Your ticket",
		"Message-ID: <six@shop.test>", "List-Unsubscribe: <https://a.test/1>, <https://a.test/2>", "Content-Type: multipart/mixed; boundary=m", "",
		"--m", "", "first text", "--m", "Content-Type: text/plain", "", "second text", "--m", "Content-Type: text/calendar; name=trip.ics", "", "BEGIN:VCALENDAR",
		"--m", "Content-Type: image/png", "Content-ID: <bare>", "Content-Transfer-Encoding: base64", "", png,
		"--m", "Content-Type: message/rfc822", "Content-Disposition: attachment; filename=old.eml", "", "Subject: old", "", "older", "--m--")},
	{"scan@office.test", []string{"bob@y.test"}, lines(
		"From: scan@office.test", "To: bob@y.test", "Subject: Scan", "Message-ID: <seven@office.test>", "Content-Type: application/pdf; name=scan.pdf",
		"Content-Disposition: attachment; filename=scan.pdf", "Content-Transfer-Encoding: base64", "", "JVBERi0xLjQK")},
}

// edgeCase has another Return-Path than its envelope, and Content-IDs with a space and parentheses.
var edgeCase = email{"bounce@shop.test", []string{"ann@x.test"}, lines(
	"From: shop@shop.test", "Return-Path: <other@shop.test>", "To: ann@x.test", "Subject: Logos", "Message-ID: <edge@shop.test>",
	"Content-Type: multipart/related; boundary=r", "", "--r", "Content-Type: text/html", "", `<p>Hello</p><img src="cid:company logo"><img src="cid:logo(1)">`,
	"--r", "Content-Type: image/png", "Content-ID: <company logo>", "Content-Disposition: inline", "Content-Transfer-Encoding: base64", "", png,
	"--r", "Content-Type: image/png", "Content-ID: <logo(1)>", "Content-Disposition: inline", "Content-Transfer-Encoding: base64", "", png, "--r--")}

// requests follow the corpus. {n} is the ID of its n-th email, from 1.
// None deletes a known and an unknown ID together, after which Mailpit 1.30.1 stops answering.
var requests = `
GET /api/v1/messages
GET /api/v1/messages?start=2&limit=1&unknown=1
GET /api/v1/messages?start=100&limit=nonsense&before=2001-01-01
GET /api/v1/search?query=to:ann&limit=0
GET /api/v1/search?query=to:ann&start=1&limit=1
GET /api/v1/search
GET /api/v1/message/{1}/raw
GET /api/v1/message/{2}/headers
GET /api/v1/message/{4}/headers
GET /api/v1/message/{6}/headers
GET /api/v1/search?query=is:read
GET /api/v1/message/{1}
GET /api/v1/message/{2}
GET /api/v1/message/{3}
GET /api/v1/message/{4}
GET /api/v1/message/{5}
GET /api/v1/message/{6}
GET /api/v1/message/latest
GET /api/v1/message/latest/raw?query=from:bounce
GET /api/v1/message/latest/raw?query=subject:reset
GET /api/v1/message/unknown
GET /api/v1/message/{3}/part/2
GET /api/v1/message/{3}/part/1.2.2
GET /api/v1/message/{3}/part/9
GET /api/v1/search?query=is:unread
PUT /api/v1/messages {}
GET /view/{3}.html
GET //view/{2}.txt
GET /view/{1}.html
GET /view/unknown.txt
GET /api/v1/search?query=is:read&limit=0
PUT /api/v1/messages {"Read": true, "Search": "to:bob"}
PUT /api/v1/messages {"read": false, "ids": ["{1}", "unknown"]}
PUT /api/v1/messages {"IDs": ["{1}"], "Search": "x"}
PUT /api/v1/messages
GET /api/v1/search?query=to:x.test&limit=0
GET /api/v1/tags
PUT /api/v1/tags {"IDs": ["{1}", "{3}"], "Tags": ["zeta", "Alpha  one!", "ZETA", ""]}
PUT /api/v1/tags/zeta {"Name": "omega"}
PUT /api/v1/tags/omega {"Name": "audit"}
PUT /api/v1/tags/omega {"Name": "!"}
PUT /api/v1/tags/none {"Name": "x"}
DELETE /api/v1/tags/AUDIT
DELETE /api/v1/tags/none
GET /api/v1/search?query=tag:"alpha%20one"&limit=1
GET /api/v1/chaos
PUT /api/v1/chaos {"Sender": {"ErrorCode": 550, "Probability": 7}, "Authentication": {"ErrorCode": 454}}
GET /api/v1/chaos
PUT /api/v1/chaos {"Sender": {"ErrorCode": 250, "Probability": 7}}
PUT /api/v1/chaos {"Sender": {"Probability": 101}}
PUT /api/v1/chaos {}
POST /api/v1/send {"From": {"Email": "a@x.test", "Name": "Ä"}, "To": [{"Email": "b@x.test"}], "Cc": [{"Email": "c@x.test", "Name": "C"}], "Bcc": ["d@x.test"], "ReplyTo": [{"Email": "r@x.test"}], "Subject": "Sent ü", "Text": "text", "HTML": "<p>html</p>", "Tags": ["api"], "Headers": {"Message-ID": "<sent@x.test>"}, "Attachments": [{"Content": "JVBERi0xLjQK", "Filename": "a.pdf"}, {"Content": "data:image/png;base64,JVBE", "Filename": "i.png", "ContentType": "image/png", "ContentID": "i"}]}
GET /api/v1/message/latest
POST /api/v1/send {"From": {"Email": "a@x.test"}, "To": [{"Email": "nobody"}]}
POST /api/v1/send {"From": {"Email": "a@x.test"}}
POST /api/v1/send {"To": [{"Email": "b@x.test"}]}
POST /api/v1/send {"From": {"Email": "a@x.test"}, "To": [{"Email": "b@x.test"}], "Headers": {"subject": "x"}}
POST /api/v1/send {"From": {"Email": "a@x.test"}, "To": [{"Email": "b@x.test"}], "Attachments": [{"Content": "%"}]}
DELETE /api/v1/messages {"IDs": ["{2}"]}
GET /api/v1/message/{2}
DELETE /api/v1/search
DELETE /api/v1/search?query=to:ann
GET /api/v1/search?query=from:test&limit=0
DELETE /api/v1/messages {"IDs": []}
GET /api/v1/messages
GET /api/v1/message/latest
GET /api/v1/nothing
GET /readyz
GET /livez
`

// The parts of generated searches.
var (
	prefixes = []string{"", "", "to:", "TO:", "from:", "cc:", "bcc:", "reply-to:", "addressed:", "subject:", "message-id:", "tag:"}
	values   = []string{
		"ann", "ann@x.test", "<ann@x.test>", "JOANN", `"Ann Lee"`, "shop", "bounce", "carl", "dora", "hidden+audit", "a@x.test", "help", "paper",
		"reset", `"your password"`, `"new password"`, `"confirm your address"`, `"left right"`, `"one two"`, "Grüße", "köln", "müller", "café",
		"crimson", "secret", "remark", `"only in plain"`, `"12 eur"`, "confirm?a=1&b=2", "https://shop.test/reset", "bill.pdf", "logo.png",
		`"(March),"`, `"long and folded"`, "two@shop", "five", "welcome", "invoice", "2025", `"news letter"`, `"second text"`, "481516", "nothing", "",
	}
	otherTerms = []string{
		"is:read", "is:unread", "is:tagged", "IS:Tagged", "has:attachment", "has:attachments", "has:inline", "has:nothing", "larger:3k", "smaller:3kb",
		"larger:0.003M", "larger:big", "after:2020-01-01", "before:2020/01/01", `after:"2099-01-01 10:00"`, "before:12/31/2099", "after:", "-", `"`,
		"after:20991229084702", "before:20201229084702", "after:29-Dec-2099",
	}
)
