package application

import (
	"cmp"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"go.yaml.in/yaml/v3"

	"mailproof/internal/duration"
	"mailproof/internal/spelling"
)

// mostValues limits the names and values of a file, with each alias counted as what it stands for.
const mostValues = 5000

// decode fills f from YAML, and returns the line of each field that has a value.
func decode(data []byte, f *File) (lines map[string]int, err error) {
	root, err := parse(data)
	if root == nil {
		return nil, err
	}
	t := tidier{lines: map[string]int{}}
	if root, err = t.tidy(root, reflect.TypeFor[File](), ""); err != nil {
		return nil, err
	}
	return t.lines, root.Decode(f)
}

// neverPrepare is among the lines of a file with "prepare-each-run: never".
const neverPrepare = "prepare-each-run.never"

func (f File) insistsOnSnapshot() bool { return f.lines[neverPrepare] > 0 }

// tidier turns what people write into what the YAML package reads, or names the mistake.
type tidier struct {
	lines  map[string]int
	values int
}

func isEmpty(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// resolve follows an alias, and counts the node.
func (t *tidier) resolve(n *yaml.Node) (*yaml.Node, error) {
	if t.values++; t.values > mostValues {
		return nil, at(n.Line, "the file has more than %d values, with those of its aliases", mostValues)
	}
	if n.Kind == yaml.AliasNode {
		return n.Alias, nil
	}
	return n, nil
}

const retypeSpace = "this line has a space that is no plain one, as from a web page: type it again"

// pastedSpace finds a no-break space after the name of a program or a field. Elsewhere it may be data.
var pastedSpace = regexp.MustCompile(`^[\w./-]+:?\x{a0}`)

// tidy returns n in the form that a value of the type needs. path is its name, such as "allow.lost".
func (t *tidier) tidy(n *yaml.Node, kind reflect.Type, path string) (*yaml.Node, error) {
	n, err := t.resolve(n)
	switch {
	case err != nil || isEmpty(n):
		return n, err
	case kind == reflect.TypeFor[Program]() && n.Kind != yaml.MappingNode:
		return t.tidy(n, reflect.TypeFor[string](), path)
	case pastedSpace.MatchString(n.Value) && !strings.HasPrefix(path, "env.") && slices.Contains([]reflect.Kind{reflect.String, reflect.Struct, reflect.Map}, kind.Kind()):
		return nil, at(n.Line, retypeSpace)
	case kind.Kind() == reflect.Struct, kind.Kind() == reflect.Map:
		return t.mapping(n, kind, path)
	case kind.Kind() == reflect.Slice:
		return t.list(n, kind.Elem(), path)
	case n.Kind != yaml.ScalarNode:
		return nil, at(n.Line, "%s takes one value, and no list or fields. A text that begins with [ or {, or has \": \" in it, needs quotes", clip(path))
	case strings.HasPrefix(n.Tag, "!") && !strings.HasPrefix(n.Tag, "!!"):
		return nil, at(n.Line, "%s: a text that begins with ! needs quotes", clip(path))
	}
	value, tag, wanted := scalar(n.Value, kind)
	if path == "prepare-each-run" && wanted != "" { // a bool with a third value
		if wanted = "yes, no or never"; strings.EqualFold(strings.TrimSpace(n.Value), "never") {
			value, tag, wanted, t.lines[neverPrepare] = "false", "!!bool", "", n.Line
		}
	}
	if wanted != "" {
		return nil, at(n.Line, "%s is %q, but must be %s", clip(path), clip(n.Value), wanted)
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: tag, Value: value, Line: n.Line}, nil
}

// bareNumber, as a time, is seconds.
var bareNumber = regexp.MustCompile(`^\d+(\.\d+)?$`)

// scalar returns a value as YAML writes it, or else what was wanted.
func scalar(text string, kind reflect.Type) (value, tag, wanted string) {
	word := strings.ToLower(strings.TrimSpace(text))
	switch {
	case kind == reflect.TypeFor[time.Duration]():
		d, err := duration.Parse(word)
		if bareNumber.MatchString(word) {
			d, err = duration.Parse(word + "s")
		}
		if err != nil {
			return "", "", "a time such as 30s, 5m or 1h"
		}
		return d.String(), "!!str", ""
	case kind == reflect.TypeFor[Limit](), kind == reflect.TypeFor[*Limit]():
		return word, "!!str", ""
	case kind.Kind() == reflect.Int:
		number, err := strconv.Atoi(word)
		if err != nil {
			return "", "", "a whole number"
		}
		return strconv.Itoa(number), "!!int", ""
	case kind.Kind() == reflect.Bool, kind == reflect.TypeFor[*bool]():
		yes := slices.Contains([]string{"yes", "y", "true", "on"}, word)
		if !yes && !slices.Contains([]string{"no", "n", "false", "off"}, word) {
			return "", "", "yes or no"
		}
		return strconv.FormatBool(yes), "!!bool", ""
	case strings.ContainsRune(text, 0):
		return "", "", "text without a zero byte"
	case strings.ContainsAny(firstLetter(text), "“”‘’„") && strings.ContainsAny(text[len(text)-min(3, len(text)):], "“”‘’"):
		return "", "", `in plain quotes ("), and not in those of a word processor`
	}
	return text, "!!str", ""
}

func firstLetter(text string) string {
	for _, r := range text {
		return string(r)
	}
	return ""
}

// list also accepts the words of one value: "postgres, redis".
func (t *tidier) list(n *yaml.Node, element reflect.Type, path string) (*yaml.Node, error) {
	items := n.Content
	switch n.Kind {
	case yaml.MappingNode:
		return nil, at(n.Line, "%s takes a list, such as [a, b]", path)
	case yaml.ScalarNode:
		for _, word := range strings.FieldsFunc(n.Value, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
			items = append(items, &yaml.Node{Kind: yaml.ScalarNode, Value: word, Line: n.Line})
		}
	}
	out := &yaml.Node{Kind: yaml.SequenceNode, Line: n.Line}
	for _, item := range items {
		item, err := t.tidy(item, element, path)
		if err != nil {
			return nil, err
		}
		if !isEmpty(item) {
			out.Content = append(out.Content, item)
		}
	}
	return out, nil
}

func (t *tidier) mapping(n *yaml.Node, kind reflect.Type, path string) (*yaml.Node, error) {
	if path == "env" && n.Kind == yaml.SequenceNode {
		n = assignments(n)
	}
	pairs, err := t.pairs(n, path)
	if err != nil {
		return nil, err
	}
	out := &yaml.Node{Kind: yaml.MappingNode, Line: n.Line}
	for _, pair := range pairs {
		key := pair[0]
		if path == "" && strings.HasPrefix(key.Value, "x-") {
			continue // a place for anchors, as in a compose file
		}
		member, err := memberOf(kind, key, path)
		if err != nil {
			return nil, err
		}
		name := strings.TrimPrefix(path+"."+key.Value, ".")
		value, err := t.tidy(pair[1], member, name)
		if err != nil {
			return nil, err
		}
		if !isEmpty(value) || kind.Kind() == reflect.Map {
			t.lines[name] = key.Line
			out.Content = append(out.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: key.Value}, value)
		}
	}
	return out, nil
}

// assignments reads "- NAME=value", as a compose file has it. It returns any other list as it is.
func assignments(list *yaml.Node) *yaml.Node {
	out := &yaml.Node{Kind: yaml.MappingNode, Line: list.Line}
	for _, item := range list.Content {
		name, value, ok := strings.Cut(item.Value, "=")
		if !ok {
			return list
		}
		for _, text := range []string{name, value} {
			out.Content = append(out.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text, Line: item.Line})
		}
	}
	return out
}

// pairs lists the names and values of a mapping, then those that "<<" adds.
func (t *tidier) pairs(n *yaml.Node, path string) (all [][2]*yaml.Node, err error) {
	if n.Kind != yaml.MappingNode {
		return nil, at(n.Line, "%s takes lines of the form \"name: value\", with a space behind the colon and no - in front", clip(cmp.Or(path, "the file")))
	}
	seen := map[string]int{}
	var merged []*yaml.Node
	for pair := range slices.Chunk(n.Content, 2) {
		key, err := t.resolve(pair[0])
		switch {
		case err != nil:
			return nil, err
		case key.ShortTag() == "!!merge" && pair[1].Kind == yaml.SequenceNode:
			merged = append(merged, pair[1].Content...)
		case key.ShortTag() == "!!merge":
			merged = append(merged, pair[1])
		case key.Kind != yaml.ScalarNode:
			return nil, at(key.Line, "a name must be a word")
		case strings.IndexFunc(key.Value, unicode.IsSpace) == 0:
			return nil, at(key.Line, retypeSpace)
		case seen[key.Value] > 0:
			return nil, at(key.Line, "%s is already in line %d", clip(key.Value), seen[key.Value])
		default:
			seen[key.Value], all = key.Line, append(all, [2]*yaml.Node{key, pair[1]})
		}
	}
	for _, other := range merged {
		if other, err = t.resolve(other); err != nil {
			return nil, err
		}
		more, err := t.pairs(other, path)
		if err != nil {
			return nil, err
		}
		for _, pair := range more {
			if seen[pair[0].Value] == 0 {
				seen[pair[0].Value], all = pair[0].Line, append(all, pair)
			}
		}
	}
	return all, nil
}

// memberOf is the type of what a map or a struct has under a name.
func memberOf(kind reflect.Type, key *yaml.Node, path string) (reflect.Type, error) {
	if kind.Kind() == reflect.Map {
		return kind.Elem(), nil
	}
	var names []string
	for field := range kind.Fields() {
		switch name := field.Tag.Get("yaml"); name {
		case "", "-":
		case key.Value:
			return field.Type, nil
		default:
			names = append(names, name)
		}
	}
	if name, _, ok := strings.Cut(key.Value, ":"); ok && slices.Contains(names, name) {
		return nil, at(key.Line, "write a space behind %q", name+":")
	}
	problem, hint := "there is no field "+clip(key.Value), "there are "+strings.Join(names, ", ")
	if path != "" {
		problem, hint = clip(path)+" has no field "+strconv.Quote(clip(key.Value)), "it has "+strings.Join(names, ", ")
	}
	if meant := spelling.Nearest(key.Value, slices.Values(names)); meant != "" {
		hint = "did you mean " + meant + "?"
	}
	return nil, at(key.Line, "%s; %s", problem, hint)
}
