package jsonc

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

type tags []struct{ Name string }

func (t *tags) UnmarshalJSON(text []byte) error {
	return json.Unmarshal(text, (*[]struct{ Name string })(t))
}

func TestAMismatchHasTheSamePathWithEachGo(t *testing.T) {
	type embedded struct{ Count int }
	type email struct {
		embedded
		Tags    tags
		Headers map[string]string
		Content []byte
	}
	for text, want := range map[string]Mismatch{
		`[{"count":1}]`:                        {"", "array"},
		`{"other":[],"count":1.5}`:             {"count", "number 1.5"},
		`{"tags":{"name":1}}`:                  {"tags", "object"},
		`{"tags":[{},7]}`:                      {"tags", "number"},
		`{"tags":[{"name":"a"},{"name":[1]}]}`: {"tags.name", "array"},
		`{"headers":{"A":"a","\"B":true}}`:     {`headers."B`, "bool"},
		`{"headers":{"a/b~":1}}`:               {"headers.a/b~", "number"},
		`{"count":1,"COUNT":"\ud800"}`:         {"COUNT", "string"},
		`{"content":"%"}`:                      {},
		`{"count":`:                            {},
		`{}`:                                   {},
	} {
		got, ok := FindMismatch(json.Unmarshal([]byte(text), new(email)), []byte(text), reflect.TypeFor[email]())
		require.Equal(t, want, got, text)
		require.Equal(t, want != Mismatch{}, ok, text)
	}
}
