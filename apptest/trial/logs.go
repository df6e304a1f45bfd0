package trial

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

const (
	// maxLogBytes is how much of the end of each log is kept.
	maxLogBytes = 4 << 20
	// searchPause is how many times as long as a search for log files took the next one waits.
	searchPause = 50
)

// logFollower reads what the application logs while it runs, so that each line has a time: the output of its
// processes, and the logs that it writes. The orders' output counts only without processes, because it is otherwise
// that of a client.
type logFollower struct {
	system  *application.System
	dir     string   // of the run
	servers []string // the containers of databases and queues, whose logs do not count

	logs       []*followedLog
	nextSearch time.Time
}

type followedLog struct {
	name, path string
	process    string // "" if it is not known who writes it
	offset     int64  // of the first byte that was not read
	outputs    []record.Output
	size       int // of their texts
}

// follow reads the logs until stop is called, which returns all that they have gained.
func (f *logFollower) follow(ctx context.Context) (stop func() []record.Output) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for f.look(false); sleep.For(ctx, glance); {
			f.look(false)
		}
	}()
	return func() (all []record.Output) {
		cancel()
		<-done
		f.look(true)
		for _, log := range f.logs {
			all = append(all, log.outputs...)
		}
		slices.SortStableFunc(all, func(a, b record.Output) int { return cmp.Compare(a.At, b.At) })
		return all
	}
}

func (f *logFollower) look(last bool) {
	if began := time.Now(); last || began.After(f.nextSearch) {
		f.search()
		f.nextSearch = time.Now().Add(searchPause * time.Since(began))
	}
	for _, log := range f.logs {
		log.read(last)
	}
}

// search adds the logs that are new.
func (f *logFollower) search() {
	add := func(log followedLog) {
		if !slices.ContainsFunc(f.logs, func(known *followedLog) bool { return known.name == log.name }) {
			f.logs = append(f.logs, &log)
		}
	}
	var processes []string
	for _, p := range f.system.Supervisor.Processes() {
		isServer := slices.ContainsFunc(f.servers, func(server string) bool { return strings.HasPrefix(p.Name(), server+"-") })
		if !isServer {
			processes = append(processes, p.Name())
		}
	}
	if len(f.system.Supervisor.Processes()) == 0 {
		processes = []string{"order", "workload"}
	}
	for _, name := range processes {
		add(followedLog{name: name + ".log", path: filepath.Join(f.dir, name+".log"), process: name})
	}
	for _, written := range f.system.Logs.Written() {
		add(followedLog{name: written.Name, path: written.Path, offset: written.Start})
	}
}

// read takes the whole lines that are new, and the last time also the rest. A log that cannot be read has none.
func (l *followedLog) read(last bool) {
	info, err := os.Stat(l.path)
	if err != nil || info.Size() == l.offset {
		return
	}
	if info.Size() < l.offset { // it was written anew
		l.offset = 0
	}
	file, err := os.Open(l.path)
	if err != nil {
		return
	}
	defer func() { _ = file.Close() }() // it was only read
	l.offset = max(l.offset, info.Size()-maxLogBytes)
	text, _ := io.ReadAll(io.NewSectionReader(file, l.offset, maxLogBytes))
	if !last {
		text = text[:bytes.LastIndexByte(text, '\n')+1]
	}
	if len(text) == 0 {
		return
	}
	l.offset += int64(len(text))
	l.size += len(text)
	l.outputs = append(l.outputs, record.Output{File: l.name, Process: l.process, At: evidence.Now(), Text: string(text)})
	for l.size > maxLogBytes {
		l.size -= len(l.outputs[0].Text)
		l.outputs = l.outputs[1:]
	}
}

// noteLogs keeps the usual lines of a fault-free run. If an email is missing or may have come twice, it keeps the
// new lines too.
func noteLogs(plan *Plan, outputs []record.Output, r *facts.Record, missing bool) {
	texts := map[string][]string{}
	for _, out := range outputs {
		texts[out.File] = append(texts[out.File], out.Text)
	}
	logs := map[string]string{}
	for name, parts := range texts {
		logs[name] = strings.Join(parts, "")
	}
	if plan.learning() {
		r.LogShapes = record.LogShapes(logs)
	}
	if !missing && !mayHaveCopies(r) {
		return
	}
	if !plan.learning() {
		r.NewLogLine = record.NewLogLine(logs, plan.Learned.Runs)
		r.Logged = record.NewLines(outputs, plan.Learned.Runs)
		return
	}
	r.Logged = record.NewLines(outputs, nil) // an earlier run may have lost emails in the same way
}

// mayHaveCopies reports whether somebody has got several emails. Only the judge knows which of them are the same.
func mayHaveCopies(r *facts.Record) bool {
	served := map[string]bool{}
	for _, a := range r.Rows {
		if !a.Stored {
			continue
		}
		if served[facts.RecipientOf(a)] {
			return true
		}
		served[facts.RecipientOf(a)] = true
	}
	return false
}
