//go:build linux

package draft

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
)

func TestDraftStartsNoProcessTwice(t *testing.T) {
	const server, worker = "node server.js", "node worker.js"
	// The process with ready has a * behind its name.
	named, inline, whole := texts{"start-server*": server, "start-worker": worker}, texts{"start*": server, "worker": worker}, texts{"start*": "npm run start"}
	for start, c := range map[string]struct {
		want, scripts, files texts
		prepare              string
	}{
		`concurrently npm:start:*`: {want: named},
		`npx concurrently -k -n a,b -c "red,blue" "yarn start:worker" 'pnpm run start:server'`: {want: named},
		`concurrently "npm:start:*(!dev)" vite "tsc -w"`:                                       {want: named, scripts: texts{"start:dev": "nodemon dev.js"}},
		`concurrently "node server.js" "node worker.js"`:                                       {want: inline},
		`run-p -l start:*`:                                   {want: named},
		`npm-run-all build --parallel start:**`:              {want: named, prepare: "npm run build"},
		`run-s build all`:                                    {want: named, scripts: texts{"all": "run-p start:*"}, prepare: "npm run build"},
		`npm run build && npm run all`:                       {want: named, scripts: texts{"all": "run-p start:*", "prestart": "x"}, prepare: "npm run prestart && npm run build"},
		`npm run start:worker & npm run start:server & wait`: {want: named},
		`node worker.js & node server.js`:                    {want: inline},
		`sh -c 'node server.js & node worker.js'`:            {want: inline},
		`node ./worker >log 2>&1 & next start`: {want: texts{
			"worker": `node ./worker >log 2>&1`, "start*": `env PATH="$PWD/node_modules/.bin:$PATH" next start`,
		}},
		`cross-env A=1 run-p start:*`:                 {want: texts{"start-server*": "env A=1 " + server, "start-worker": "env A=1 " + worker}},
		`run-p start:server "start:worker -- --fast"`: {want: texts{"start-server*": server, "start-worker": "npm run start:worker -- --fast"}},
		`nf start -j Procfile.dev`:                    {want: texts{"web*": server, "jobs": worker}, files: texts{"Procfile.dev": "jobs: " + worker + "\nweb: " + server}},
		`run-p start:*`:                               {want: texts{"start-server*": server, "worker": worker}, files: texts{"Procfile": "web: npm start\nworker: " + worker}},
		`unused`:                                      {want: texts{"web*": "gunicorn app", "jobs": "celery worker"}, files: texts{"Procfile": "web: celery worker & gunicorn app\njobs: celery worker"}},
		`npm run start:server`: {
			want:    texts{"start*": server, "start-worker": worker, "worker-sms": worker + " sms"},
			scripts: texts{"worker": "npm run start:worker", "workers": "run-p worker worker:*", "worker:sms": worker + " sms"},
		},
		server:      {want: texts{"start*": server, "start-worker": "npm run start:worker"}, scripts: texts{"start:worker": "ROLE=worker npm start"}},
		`npm start`: {want: texts{"start*": "npm run start", "start-worker": worker}},

		`./start.sh`:                                  {want: whole, files: texts{"start.sh": "set -e\nnpm run start:worker &\nexec node server.js\n"}},
		`pm2-runtime apps.config.js`:                  {want: whole, files: texts{"apps.config.js": "apps: [{script: 'server.js'}, {script: './worker.js'}]"}},
		`dotenv -e .env -- run-p start:*`:             {want: whole},
		`export A=1; node worker.js & node server.js`: {want: whole},
		`node server.js | node worker.js`:             {want: whole},
	} {
		t.Run(start, func(t *testing.T) {
			scripts := texts{"start": start, "start:server": server, "start:worker": worker, "build": "tsc"}
			maps.Copy(scripts, c.scripts)
			project, err := json.Marshal(map[string]texts{"scripts": scripts})
			require.NoError(t, err)
			dir := folderWith(t, t.TempDir(), texts{"package.json": string(project), "server.js": "listen(process.env.PORT)"})
			text, err := Of(folderWith(t, dir, c.files), false)
			require.NoError(t, err)
			f, err := application.Load(write(t, "mailproof.yaml", strings.Replace(text, "\norder:\n", "\norder: ./order\n", 1)))
			require.NoError(t, err, text)
			got := texts{}
			for name, p := range f.Processes {
				if p.Ready != "" {
					name += "*"
				}
				got[name] = p.Run
			}
			require.Equal(t, c.want, got)
			require.Equal(t, c.prepare, f.Prepare)
			require.Equal(t, len(got) == 1, strings.Contains(text, "also starts"))
		})
	}
}
