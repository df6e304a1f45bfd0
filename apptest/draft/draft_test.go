//go:build linux

package application

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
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
			env:   texts{"DATABASE_URL": "$MYSQL_URL"}, services: []string{MySQL},
		},
		"the driver in a URL stays": {
			files: texts{".env": "SQLALCHEMY_DATABASE_URI=postgresql+asyncpg://a:secret@db/x\nCELERY_BROKER_URL=redis://cache/1\n"},
			env: texts{
				"SQLALCHEMY_DATABASE_URI": "postgresql+asyncpg://$PGUSER:$PGPASSWORD@$PGHOST:$PGPORT/$PGDATABASE",
				"CELERY_BROKER_URL":       "$REDIS_URL",
			},
			services: []string{Postgres, Redis},
		},
		"sqlite needs no service": {files: texts{"app.py": `url = os.getenv("DATABASE_URL", "sqlite:///shop.db")`}},
		"mongodb is none of ours": {files: texts{".env": "DATABASE_URL=mongodb+srv://db/shop\n"}},
		"the library tells the database": {
			files: texts{"db.js": "connect(process.env.DATABASE_URL)", "package.json": `{"dependencies": {"mysql2": "3"}}`},
			env:   texts{"DATABASE_URL": "$MYSQL_URL"}, services: []string{MySQL},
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
			services: []string{MySQL}, prepare: "php artisan migrate --force",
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
			services: []string{MySQL}, prepare: "bin/rails db:prepare", processes: texts{"web": "bin/rails server -p $PORT"},
		},
		"a library has no program": {files: texts{"go.mod": "", "shop.go": "package shop", "README.md": "Set SMTP_SERVER and DATABASE_URL."}},
	} {
		t.Run(name, func(t *testing.T) {
			text, err := Draft(folderWith(t, t.TempDir(), c.files)+"/", false)
			require.NoError(t, err)
			require.NotContains(t, text, "secret")
			require.NotContains(t, text, "kill: no")
			f, err := Load(write(t, "mailproof.yaml", strings.Replace(text, "\norder:\n", "\norder: ./order\n", 1)))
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
