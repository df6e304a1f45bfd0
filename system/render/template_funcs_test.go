package render_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"mailproof/system/contract"
)

func TestFunctionsGiveWhatTheAuthorMeant(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ body, data, want string }{
		{`{{lt .paid .due}}`, `{"paid":100,"due":95}`, "false"},
		{`{{ge .a "50"}} {{ge .a 50}} {{.a | gt 9.5}}`, `{"a":9}`, "false false true"},
		{`{{lt .a .b}} {{le .a .b}} {{gt .a .b}} {{ge .a .b}}`, `{"a":"19.90","b":19.9}`, "false true false true"},
		{`{{lt .a .b}}`, `{"a":-2,"b":-1}`, "true"},
		{`{{gt .a .b}}`, `{"a":1e3,"b":" 999 "}`, "true"},
		{`{{gt .a 9}}`, `{"a":"010"}`, "true"},
		{`{{ge .a 0.1}} {{le .a 0.1}}`, `{"a":0.10}`, "true true"},
		{`{{lt .a .b}} {{lt .a 9007199254740992.5}}`, `{"a":9007199254740992,"b":9007199254740993}`, "true true"},
		{`{{gt (len .a) .b}}`, `{"a":[1,2],"b":1}`, "true"},
		{`{{lt .a "2026-10-01"}} {{lt .b "Bob"}}`, `{"a":"2026-09-30","b":"Ann"}`, "true true"},
		{`{{lt .a .b}}`, `{"a":"2027-01-02T10:00:00+09:00","b":"2027-01-02T05:00:00Z"}`, "true"},
		{`{{lt .a "10:00"}} {{lt .b "Row A"}}`, `{"a":"09:30","b":"Row 12"}`, "true true"},
		{`{{.a}} {{eq .a "0"}} {{if .a}}true{{else}}false{{end}}`, `{"a":0.0}`, "0.0 true false"},
		{`{{eq .a 0}} {{ne .a "0"}} {{eq .a .b}} {{eq .a 1 0.0}} {{eq .a 1 2}}`, `{"a":0.00,"b":" -0 "}`, "true false true true false"},
		{`{{eq .a "19.9"}} {{eq .a 19.9}} {{ne .a 19.91}} {{eq .b 0.00001}}`, `{"a":"19.90","b":0.000010}`, "true true true true"},
		{`{{eq .a .b}} {{eq .a 12345678901234567.1}}`, `{"a":12345678901234567.1,"b":12345678901234567.2}`, "false true"},
		{`{{eq .a "7"}} {{eq .a "007"}} {{eq .b "49"}} {{eq .c "1000"}} {{eq .c "1e3"}}`, `{"a":"007","b":"+49","c":1e3}`, "false true false false true"},
		{`{{eq (len .a) .b}} {{eq (len .a) 2}} {{eq (index .a 1) ""}}`, `{"a":[1,null],"b":2}`, "true true true"},
		{`{{eq .a true}} {{ne .b ""}} {{eq .b "n/a"}} {{eq .b nil}}`, `{"a":true,"b":0}`, "true true false false"},
		{`{{slice .a 0 1}}. {{slice .a 1}} {{len .a}}`, `{"a":"Émile"}`, "É. mile 5"},
		{`{{join (slice .a 1)}}`, `{"a":[1,2,3]}`, "2, 3"},
		{`{{printf "Save %s%%! %03d" .a (len .a)}}`, `{"a":20}`, "Save 20%! 002"},
	} {
		r := files{"reset.en.txt": textFile("s", c.body)}.renderer(t)
		in := reset(contract.Fields(c.data))
		if assert.NoError(t, r.Templates().CheckRequest(in), c) {
			assert.Equal(t, c.want, content(t, r, in).Text, c)
		}
	}
}

func TestDoubtfulCallsRefuseOnlyNewRequests(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ call, value, stored string }{
		{`lt .a "95"`, "1,200", "true"},
		{`lt .a "95"`, "", "true"},
		{`lt .a "$95"`, "$100", "true"},
		{`lt .a "95.00 EUR"`, "100.00 EUR", "true"},
		{`lt .a "31/12/2026"`, "01/01/2027", "true"},
		{`lt .a "10:00"`, "9:30", "false"},
		{`lt .a "2027-1-10"`, "2027-1-9", "false"},
		{`lt .a "EUR10"`, "EUR9", "false"},
		{`lt .a "2"`, "1e999999999", "true"},
		{`printf "%x" .a`, "255", "323535"},
		{`printf "%.2v" .a`, "199.90", "19"},
		{`slice .a 0 4`, "Zoë", "Zoë"},
	} {
		r := files{"reset.en.txt": textFile("s", "{{"+c.call+"}}")}.renderer(t)
		in := reset(contract.Fields(`{"a":"` + c.value + `"}`))
		assert.ErrorContains(t, r.Templates().CheckRequest(in), c.call)
		assert.Equal(t, c.stored, content(t, r, in).Text, c)
	}
}

func TestImpossibleCallsAreErrors(t *testing.T) {
	t.Parallel()
	for _, call := range []string{
		`lt .list 2`, `lt .yes "a"`, `lt .text 2`, `len .yes`, `slice .list 2`, `slice .text 2 1`, `printf "%d" .text`,
		`eq .text 0`, `ne .yes "true"`, `eq .list .list`, `eq "007" 7`,
	} {
		r := files{"reset.en.txt": textFile("s", "{{"+call+"}}")}.renderer(t)
		_, err := r.Content(reset(`{"list":[1],"yes":true,"text":"50%!"}`))
		assert.ErrorContains(t, err, call)
	}
}
