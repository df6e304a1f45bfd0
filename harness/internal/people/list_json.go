package people

import (
	"bytes"
	"encoding/json"
	"strings"
)

// json writes JSON lines, an array, or indented objects one after the other.
func (w *writer) json() list {
	array, indented, coupon := sometimes(w.r, 2), sometimes(w.r, 2), sometimes(w.r, 4)
	if coupon {
		w.query.Set("template", couponTemplate)
		w.common("fields")
	} else if array || sometimes(w.r, 2) {
		w.common("headline")
		w.common("text")
	}
	if array {
		w.write("[")
	}
	w.rows(func(r reader, wrong bool) {
		if array && w.readers > 1 {
			w.write(",")
		}
		entry, meant := w.entry(r, coupon)
		switch {
		case wrong:
			w.refuses()
			entry = w.spoil(entry, r, coupon)
		case array && !coupon && sometimes(w.r, 3):
			w.takes(reader{address: r.address})
			w.write(marshal(r.address, false))
			return
		default:
			w.takes(meant)
		}
		w.write(marshal(entry, indented) + pick(w.r, "", "", "\n"))
	})
	if array {
		w.write("]")
	}
	return w.end("\n", "\r\n")
}

type object = map[string]any

func (w *writer) entry(r reader, coupon bool) (entry object, meant reader) {
	data := object{"name": r.name(), "locale": r.locale, "headline": r.headline, "text": r.text, "link": r.link}
	switch {
	case coupon && sometimes(w.r, 2):
		data, r = object{"fields": object{"first_name": r.first}}, reader{address: r.address, greeted: r.first}
	case coupon:
		data, r = object{"fields": object{"first_name": r.first, "code": r.code}}, reader{address: r.address, greeted: r.first, code: r.code}
	case w.query.Has("text") && sometimes(w.r, 2):
		delete(data, "text")
		r.text = ""
	}
	return object{"to": w.copied(r.address), "data": data}, r
}

// spoil makes one mistake in an entry.
func (w *writer) spoil(entry object, r reader, coupon bool) object {
	data := entry["data"].(object)
	mistakes := []func(){
		func() { entry["to"] = w.misspelt(r.address) },
		func() { entry["too"] = r.address },
		func() { data["headlin"] = r.headline },
		func() { data["name"] = strings.Repeat("n", 201) },
	}
	if coupon {
		mistakes = append(mistakes,
			func() { data["fields"] = object{} },
			func() { data["fields"] = object{"first_name": object{"a": "b"}} },
			func() { data["fields"] = object{"first_name": "Ann", "Unsubscribe": "https://elsewhere.test"} })
	} else {
		mistakes = append(mistakes,
			func() { data["headline"] = strings.Repeat("h", 201) },
			func() { data["text"] = strings.Repeat("long ", 401) },
			func() { data["text"] = strings.Repeat("Paragraph.\n\n", 21) },
			func() { data["link"] = "javascript:alert(1)" })
	}
	pick(w.r, mistakes...)()
	return entry
}

func marshal(value any, indented bool) string {
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	if indented {
		enc.SetIndent("", "  ")
	}
	if err := enc.Encode(value); err != nil {
		panic(err) // only texts, numbers and objects are written
	}
	return strings.TrimSpace(out.String())
}
