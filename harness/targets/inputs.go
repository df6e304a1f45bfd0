package targets

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"strings"
)

// One in oneIn customers has an unusual text, one an unusual address, and one first makes an
// invalid request. The seed decides which customers.
const oneIn = 20

// UnusualTexts arrive in the email exactly as they are. bookingd takes 500 bytes, and an email shows
// 200 characters.
func UnusualTexts() []string {
	return []string{
		"",
		strings.Repeat("Hubert Blaine Wolfe", 7),
		"Zoe\u0308 Nguye\u0302\u0303n", // combining marks (NFD), where others have one character (NFC)
		"T\u0351\u0363\u0358o\u0328\u034f\u035cd\u0335\u0321d\u0489",
		"מרים אַבּוּלעפיה and فاطمة الزهراء", // right to left
		"علی می\u200cخواهد, ක්\u200dෂමා",     // joiners belong to the spelling
		"👩🏽\u200d🚀 👨\u200d👩\u200d👧 🇻🇳 𝒵𝑜ë",
		`Robert'); DROP TABLE bookings;-- "Bobby" \0 \r\n`,
		`<script>alert(1)</script> <b>Ann & Söhne</b> <!-- ]]>`,
		"{{.Recipient}} ${jndi:ldap://127.0.0.1/a} %s %00 $1 `id`",
		"=?utf-8?q?=41nn?= null undefined NaN -1e400",
	}
}

// UnusualAddress returns an address that RFC 5321 or 6531 allows, for the customer who; n chooses its kind.
func UnusualAddress(who string, n int) string {
	addresses := []string{
		who + "+tickets/2026=a&b@customers.test",
		"O'" + who + "!#$%^_`{|}~-@Customers.TEST",
		fmt.Sprintf("%.64s@customers.test", who+"."+strings.Repeat("x", 64)),
		who + "@" + strings.Repeat(strings.Repeat("d", 50)+".", 4) + "test",
		who + ".zo\u00eb@customers.test",  // SMTPUTF8, one character
		who + ".zoe\u0308@customers.test", // the same to the eye, and another mailbox
		who + ".用户@例え.customers.test",
		who + ".فاطمة@customers.test",
		who + "🎫@customers.test",
	}
	return addresses[n%len(addresses)]
}

// mistake is a request to book that cannot be carried out.
type mistake struct {
	field string // that is wrong
	value any
	named string // what the answer must name
}

// mistakes of customers, and of programs that call for them.
func mistakes() []mistake {
	return []mistake{
		{"name", "Ann\x00", "name"},
		{"name", "Ann\r\nBcc: eve@customers.test", "name"},
		{"name", json.RawMessage("\"Zo\xeb\""), "UTF-8"}, // Latin-1
		{"event", strings.Repeat("Final", 101), "event"},
		{"recipient", " ", "recipient"},
		{"recipient", "ann\x1b[2J@customers.test", "recipient"},
		{"amount", "1e999", "amount"},
		{"amount", "99999999999999999999", "amount"},
		{"currency", "€", "currency"},
		{"seats", make([]string, 101), "seats"},
		{"seats", 1 << 31, "seats"},
		{"id", "a:v2147483648", "id"},
		{"id", strings.Repeat("a", 8<<10), "id"},
		{"unknown", strings.Repeat("a", 70<<10), "exceeds"},
	}
}

// drawOf returns a number that depends on the booking and the purpose alone.
func drawOf(booking, purpose string) int {
	h := fnv.New32a()
	_, _ = h.Write([]byte(purpose + booking)) // never fails
	return int(h.Sum32() >> 1)
}

// mistakeOf returns the mistake of a booking's customer, if this one makes any.
func mistakeOf(booking string) (m mistake, made bool) {
	n := drawOf(booking, "mistake")
	return mistakes()[n/oneIn%len(mistakes())], n%oneIn == 0
}
