package reports

import (
	"bytes"
	"encoding/json"
	"html/template"
	"io/fs"
	"os"
	"path"
	"strings"
)

// This file has what the reports of "mailproof test" share with those of a run.

// NewPage returns an HTML template that can use the template "style", and the functions capital and quantity.
func NewPage(name string) *template.Template {
	page := template.New(name).Funcs(template.FuncMap{"capital": capital, "quantity": quantity})
	return template.Must(page.ParseFS(templates, "style.html.tmpl"))
}

// ReplaceFile writes beside the target and renames, so that a reader never sees
// half a report.
func ReplaceFile(path string, body []byte) error {
	tmp := path + ".tmp"
	err := os.WriteFile(tmp, body, 0o644)
	if err == nil {
		err = os.Rename(tmp, path)
	}
	if err != nil {
		_ = os.Remove(tmp) // half a file on a full disk is in the way
	}
	return err
}

// IndentedJSON is JSON for people too: "<" stays "<".
func IndentedJSON(v any) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	err := enc.Encode(v)
	return b.Bytes(), err
}

// LogsIn lists the logs below a folder of a run, without the empty ones.
func LogsIn(run fs.FS, folder string) (logs []string) {
	_ = fs.WalkDir(run, folder, func(name string, entry fs.DirEntry, err error) error { // a log that cannot be read gets no link
		if err != nil || !entry.Type().IsRegular() || path.Ext(name) != ".log" && !strings.HasPrefix(name, folder+"/written/") {
			return nil
		}
		if info, err := entry.Info(); err == nil && info.Size() > 0 {
			logs = append(logs, name)
		}
		return nil
	})
	return logs
}
