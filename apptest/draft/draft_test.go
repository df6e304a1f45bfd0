//go:build linux

package draft

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"mailproof/apptest/application"
)

type texts = map[string]string

// folderWith makes a folder with files.
func folderWith(t *testing.T, dir string, files texts) string {
	t.Helper()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return dir
}

func TestDraftWritesOnlyWhatTheFilesShow(t *testing.T) {
	for name, c := range map[string]struct {
		files, env, processes texts
		services              []string
		prepare               string
	}{
		"addresses of people and of pages are no mail server": {
			files: texts{".env.example": "FROM_EMAIL_ADDRESS=a@b.example\nMAIL_ADDRESS=\nSUPPORT_MAIL_HOST=x\nIMAP_MAIL_PORT=993\n" +
				"MAILER_HOST=shop.example\nEMAIL_URL=https://shop.example/mail\nMAILPIT_HOST=x\nSMTP_FROM_ADDRESS=\nSMTP_ADDRESS=localhost\n"},
			env: texts{"SMTP_ADDRESS": "$SMTP_HOST"},
		},
		"mysql, in a file from Windows": {
			files: texts{".env": "\ufeffDATABASE_URL=\"mysql://shop:secret@db/shop\"\r\n# DATABASE_URL=postgres://db\r\n"},
			env:   texts{"DATABASE_URL": "$MYSQL_URL"}, services: []string{application.MySQL},
		},
		"the driver in a URL stays": {
			files: texts{".env": "SQLALCHEMY_DATABASE_URI=postgresql+asyncpg://a:secret@db/x\nCELERY_BROKER_URL=redis://cache/1\n"},
			env: texts{
				"SQLALCHEMY_DATABASE_URI": "postgresql+asyncpg://$PGUSER:$PGPASSWORD@$PGHOST:$PGPORT/$PGDATABASE",
				"CELERY_BROKER_URL":       "$REDIS_URL",
			},
			services: []string{application.Postgres, application.Redis},
		},
		"sqlite needs no service": {files: texts{"app.py": `url = os.getenv("DATABASE_URL", "sqlite:///shop.db")`}},
		"mongodb is none of ours": {files: texts{".env": "DATABASE_URL=mongodb+srv://db/shop\n"}},
		"the library tells the database": {
			files: texts{"db.js": "connect(process.env.DATABASE_URL)", "package.json": `{"dependencies": {"mysql2": "3"}}`},
			env:   texts{"DATABASE_URL": "$MYSQL_URL"}, services: []string{application.MySQL},
		},
		"a URL, both parts in one, and TLS from the first byte": {
			files: texts{".env": "EMAIL_SERVER=smtp://a:secret@mail.example:587\nSMTP_SERVER=mail.example:25\nSHOP_SMTP_PORT=465\n"},
			env:   texts{"EMAIL_SERVER": "smtp://$SMTP_HOST:$SMTP_PORT", "SMTP_SERVER": "$SMTP_HOST:$SMTP_PORT", "SHOP_SMTP_PORT": "465"},
		},
		"laravel names services that it does not use": {
			files: texts{
				"artisan":             "",
				".env.example":        "DB_CONNECTION=mysql\nDB_HOST=db\nDB_PASSWORD=secret\nREDIS_HOST=cache\nMAIL_MAILER=log\nMAIL_HOST=x\nQUEUE_CONNECTION=database\n",
				"config/database.php": "env('DB_URL'),\nenv('REDIS_URL'),\nenv('MAIL_URL')",
				"package.json":        `{"scripts": {"start": "vite"}}`,
			},
			env:      texts{"DB_CONNECTION": "mysql", "DB_HOST": "$MYSQL_HOST", "DB_PASSWORD": "$MYSQL_PASSWORD", "MAIL_MAILER": "smtp", "MAIL_HOST": "$SMTP_HOST"},
			services: []string{application.MySQL}, prepare: "php artisan migrate --force",
			processes: texts{"web": "php artisan serve --no-reload --port=$PORT", "worker": "php artisan queue:work"},
		},
		"a release runs once": {
			files:   texts{"Procfile": "# web: old\r\nweb: ./web\r\nrelease: ./migrate --to: end\r\n", "go.mod": "", "main.go": "package main"},
			prepare: "./migrate --to: end", processes: texts{"web": "./web"},
		},
		"tools are no workers": {
			files:     texts{"package.json": `{"scripts": {"worker": "node w.js", "build:worker": "tsc", "worker:dev": "nodemon w.js", "start": "react-scripts start"}}`},
			processes: texts{"worker": "node w.js"},
		},
		"celery has a worker": {
			files:     texts{"manage.py": "", "venv/bin/python": "", "requirements.txt": "celery[redis]==5.7.0", "config/celery_app.py": `app = Celery("shop")`, "blog/celery.py": ""},
			prepare:   "venv/bin/python manage.py migrate",
			processes: texts{"web": "venv/bin/python manage.py runserver --noreload 127.0.0.1:$PORT", "worker": "venv/bin/python -m celery -A config.celery_app worker --concurrency 2"},
		},
		"a script migrates after the build": {
			files:   texts{"package.json": `{"scripts": {"prestart": "tsc", "start": "node a.js & node b.js", "db:migrate": "knex migrate:latest", "migrate:undo": "knex migrate:down"}}`},
			prepare: "npm run prestart && npm run db:migrate", processes: texts{"start": "node a.js", "b": "node b.js"},
		},
		"rails reads DATABASE_URL without naming it": {
			files:    texts{"bin/rails": "", "config/database.yml": "default:\n  adapter: mysql2\n"},
			env:      texts{"DATABASE_URL": "mysql2://$MYSQL_USER:$MYSQL_PASSWORD@$MYSQL_HOST:$MYSQL_PORT/$MYSQL_DATABASE"},
			services: []string{application.MySQL}, prepare: "bin/rails db:prepare", processes: texts{"web": "bin/rails server -p $PORT"},
		},
		"a library has no program": {files: texts{"go.mod": "", "shop.go": "package shop", "README.md": "Set SMTP_SERVER and DATABASE_URL."}},
	} {
		t.Run(name, func(t *testing.T) {
			text, err := Of(folderWith(t, t.TempDir(), c.files)+"/", false)
			require.NoError(t, err)
			require.NotContains(t, text, "secret")
			require.NotContains(t, text, "kill: no")
			f, err := application.Load(write(t, "mailproof.yaml", strings.Replace(text, "\norder:\n", "\norder: ./order\n", 1)))
			require.NoError(t, err, text)
			var processes texts
			if len(f.Processes) > 0 {
				processes = texts{}
			}
			for name, p := range f.Processes {
				processes[name] = p.Run
			}
			require.Equal(t, c.env, f.Env)
			require.ElementsMatch(t, c.services, f.Services)
			require.Equal(t, c.prepare, f.Prepare)
			require.Equal(t, c.processes, processes)
			require.Contains(t, text, "\n# expect: ")
		})
	}
}

func TestDraftFindsSettingsServicesAndProcesses(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"settings.py":  "EMAIL_HOST = os.environ['EMAIL_HOST']\nEMAIL_PORT = 25\nos.environ['DATABASE_URL']",
		"Procfile":     "web: gunicorn shop\nworker: celery worker\n",
		"compose.yaml": "services: {cache: {image: docker.io/redis:7}}",
		"manage.py":    "",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	text, err := Of(dir, false)
	require.NoError(t, err)
	_, err = application.Load(write(t, "mailproof.yaml", text))
	require.ErrorContains(t, err, "workload is missing", "only the application's author knows it")
	f, err := application.Load(write(t, "mailproof.yaml", strings.Replace(text, "\norder:\n", "\norder: ./order\n", 1)))
	require.NoError(t, err)
	require.Equal(t, map[string]string{"EMAIL_HOST": "$SMTP_HOST", "DATABASE_URL": "$POSTGRES_URL"}, f.Env)
	require.Equal(t, []string{application.Postgres, application.Redis}, f.Services)
	require.Regexp(t, "^python3? manage.py migrate$", f.Prepare)
	require.Equal(t, "celery worker", f.Processes["worker"].Run)
	require.True(t, f.Processes["web"].Kill)
}

func TestDraftSkipsWhatItMayNotRead(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "pgdata"), 0))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "secret"), nil, 0))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "settings.py"), []byte("os.environ['EMAIL_HOST']"), 0o644))
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const nobody = 65534
	require.NoError(t, unix.Setfsuid(nobody)) // root may read everything
	text, err := Of(dir, false)
	require.NoError(t, unix.Setfsuid(os.Getuid()))
	require.NoError(t, err)
	require.Contains(t, text, "EMAIL_HOST: $SMTP_HOST")
}

func TestDraftedGoProcessGetsSignalsItself(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module shop\n"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(`package main

import (
	"os"
	"os/signal"
	"syscall"
)

func main() {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	println("ready")
	<-stop
}
`), 0o600))
	d := &draft{processes: map[string]string{}}
	require.NoError(t, d.look(dir))
	app := exec.CommandContext(t.Context(), "/bin/sh", "-c", d.processes["app"])
	app.Dir, app.Env = dir, append(os.Environ(), "RUN_DIR="+t.TempDir())
	said, err := app.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, app.Start())
	_, err = said.Read(make([]byte, 10))
	require.NoError(t, err)
	require.NoError(t, app.Process.Signal(syscall.SIGTERM))
	require.NoError(t, app.Wait())
}

func TestDraftLeavesResendsSettingsAlone(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "mail.js"), []byte("new Resend(process.env.RESEND_API_KEY)"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte("services: {shop: {build: .}}"), 0o600))
	for _, compose := range []bool{false, true} {
		text, err := Of(dir, compose)
		require.NoError(t, err)
		f, err := application.Load(write(t, "mailproof.yaml", strings.Replace(text, "\norder:\n", "\norder: ./order\n", 1)))
		require.NoError(t, err)
		require.Empty(t, f.Env)
	}
}

func TestDraftForComposeFileHasOnlyTheMailSettings(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"settings.py":           "os.environ['EMAIL_HOST'], os.environ['DATABASE_URL']",
		"compose.yaml":          "services: {cache: {image: redis}, shop: {build: .}}",
		"compose.override.yaml": "",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	text, err := Of(dir, true)
	require.NoError(t, err)
	f, err := application.Load(write(t, "mailproof.yaml", strings.Replace(text, "\norder:\n", "\norder: ./order\n", 1)))
	require.NoError(t, err)
	require.Equal(t, "compose.yaml:compose.override.yaml", f.Compose)
	require.Equal(t, map[string]string{"EMAIL_HOST": "$SMTP_HOST"}, f.Env)
}

func TestDraftKnowsTheProviders(t *testing.T) {
	text, err := Of(folderWith(t, t.TempDir(), texts{
		"requirements.txt":    "boto3\ntwilio==9.0\n",
		"app.py":              `boto3.client("sesv2"); os.environ["TWILIO_ACCOUNT_SID"]; os.environ["TWILIO_AUTH_TOKEN"]`,
		"config/services.php": "'postmark' => ['token' => env('POSTMARK_TOKEN')]",
	}), false)
	require.NoError(t, err)
	require.Contains(t, text, "# SES, Twilio:")
	require.Contains(t, text, "TWILIO_ACCOUNT_SID: AC0")
	require.Contains(t, text, "TWILIO_AUTH_TOKEN: dummy")
	require.NotContains(t, text, "POSTMARK_TOKEN")
	require.Contains(t, text, "no setting of a mail server was found")
}

func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
