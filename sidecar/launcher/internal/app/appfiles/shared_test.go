package appfiles

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestNameIsFixedUnlessItIsRandomOrOfARuntime(t *testing.T) {
	a := app{pids: []int{14}, host: "orders-7d9f8b6c5-x2v4k"}
	for isFixed, names := range map[bool]string{
		true: `uploads work index.html orders.log imageCache HTTPCache UPLOADS2 s3cache log4j2.xml app-s3upload
			tmp_uploads tmpdownload cache-20270109 app-2027-01-14.log server-8080 orders-7d9f8b6c5-x2v4k.log
			.initialized prometheus_multiproc blocks`,
		false: `upload2837461923 go-build1837462 3f2504e0-4f89-41d3-9a0c-0305e82c3301 tmp.Xk3PqLm9Za
			hsperfdata_root tomcat.8080.9182736450918273 tomcat-docbase.8080.1827364509
			jetty-0_0_0_0-8080-app-_-any-918273645 jna--1087324 node-compile-cache v8-compile-cache-1000 app-Xk3PqL
			tmpk3_x9abc tmpwqhdkeua.csv orders-a8bcd_ef pymp-abcdefgh _MEI123456 .dotnet clr-debug-pipe-14-8827-in
			counter_14.db .config proxy_temp .hotupgrade-1000 up-2046012720.csv work2000143011 2027_01_09_20_48_20_14
			.gunicorn`,
	} {
		for name := range strings.FieldsSeq(names) {
			if a.hasFixedName(name) != isFixed {
				t.Errorf("%s: fixed is %v", name, !isFixed)
			}
		}
	}
}

func TestDoubtfulNameIsRandomOnlyIfItIsPrivateAndOfTheAppsRuntime(t *testing.T) {
	python, node := app{runsPython: true}, app{runsNode: true}
	for _, c := range []struct {
		app     app
		names   string
		mode    os.FileMode
		isFixed bool
	}{
		{python, "upload-qqjgdas2 upload_cdzsvat9.csv upload4cm_fivy", 0o700, false},
		{python, "upload-qqjgdas2", 0o755, true},
		{python, "app-sessions tmp_uploads log-20270109 app-s3upload allrequests", 0o700, true},
		{node, "app-fohTzs app-006pxk app-ZEXqej", 0o700, false},
		{node, "app-fohTzs", 0o755, true},
		{node, "app-upload app-Images app-cache2 app-s3logs", 0o700, true},
		{app{}, "upload-qqjgdas2 app-fohTzs", 0o700, true},
	} {
		for name := range strings.FieldsSeq(c.names) {
			folder := filepath.Join(t.TempDir(), name)
			if err := errors.Join(os.Mkdir(folder, c.mode), os.Chmod(folder, c.mode)); err != nil {
				t.Fatal(err)
			}
			if c.app.hasFixedName(folder) != c.isFixed {
				t.Errorf("%s with mode %o in %+v: fixed is %v", name, c.mode, c.app, !c.isFixed)
			}
		}
	}
}

func TestOnlyNewEntriesOfTheRecordedFoldersAreFound(t *testing.T) {
	for made, want := range map[string]string{
		"uploads/a":           "uploads",
		"of-image/index.html": "of-image/index.html",
		"of-image/old":        "",
		"of-image/up83746192": "",
		"hsperfdata_root/x":   "",
		"app.pid":             "",
		"healthy":             "",
	} {
		folder, record := t.TempDir(), filepath.Join(t.TempDir(), "record")
		writeFile(t, filepath.Join(folder, "of-image/old"), "")
		writeFile(t, filepath.Join(folder, "hsperfdata_root/1"), "")
		RecordFolders(record, []string{folder})
		writeFile(t, filepath.Join(folder, made), "1")
		t.Chdir(folder)
		socket, err := net.Listen("unix", "admin.sock")
		if err != nil {
			t.Fatal(err)
		}
		RecordFolders(record, []string{folder}) // as in the pod's next container
		got := ""
		for _, f := range FindShared(nil, record) {
			got += strings.TrimPrefix(f.Path, folder+"/")
		}
		if _ = socket.Close(); got != want {
			t.Errorf("after %s: got %q, want %q", made, got, want)
		}
	}
}

func TestOnlyFilesThatAreWrittenAtTheirOwnPositionAreFound(t *testing.T) {
	folder := t.TempDir()
	use := func(name string, flags int, text string) {
		file, err := os.OpenFile(filepath.Join(folder, name), flags|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = file.Close() })
		_, _ = file.WriteString(text)
	}
	use("lumberjack", os.O_WRONLY, "line")
	use("created", os.O_RDWR, "line")
	use("empty.log", os.O_RDWR, "")
	use("appended.log", os.O_WRONLY|os.O_APPEND, "line")
	use("read.log", os.O_RDONLY, "")
	use("data.db", os.O_RDWR, "")
	use("upload2837461923", os.O_RDWR, "part")
	use("app.pid", os.O_WRONLY, "1")
	use("deleted", os.O_WRONLY, "line")
	_ = os.Remove(filepath.Join(folder, "deleted"))
	var got []string
	for _, f := range (app{pids: []int{os.Getpid()}}).writtenFiles(nil) {
		if name, isOwn := strings.CutPrefix(f.Path, folder+"/"); isOwn {
			got = append(got, name)
		}
	}
	if slices.Sort(got); !slices.Equal(got, []string{"created", "empty.log", "lumberjack"}) {
		t.Errorf("got %v", got)
	}
}
