package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/guide"
	"github.com/barrage-im/barrage/protocol/testkit/kotlin"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestLongKotlinKeepsPromises(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	checkPhoneFailover(t, kotlin.Driver(t, "Crowd"))
}

// A real server understands the commands for replies, reports and moderation.
func TestLongKotlinModerates(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	driver := kotlin.Driver(t, "Moderator")
	d := startDev(t)
	d.moderator(t)

	ctx, cancel := context.WithTimeout(t.Context(), 2*rig.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, driver[0], driver[1:]...)
	cmd.Args = append(cmd.Args, d.endpoint(0), "anonymous:ada", "anonymous:eve", "anonymous:mia")
	out, err := cmd.CombinedOutput()
	succeed(t, commandError(string(out), err))
}

// printClassPath stands for Gradle's Kotlin plugin, which would need the network.
const printClassPath = `
tasks.register("classPaths") {
    val paths = listOf("compileClasspath", "runtimeClasspath").map { configurations[it].asPath }
    doLast { paths.forEach(::println) }
}
`

// The guide's dependency and samples work in an empty project. Gradle finds the libraries by the SDK's POM.
func TestLongKotlinGuide(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	gradle := need.Program(t, "gradle")
	project := t.TempDir()
	kotlin.Build(t, "maven", "0.0.0", filepath.Join(project, "barrage-maven"))

	blocks := guide.Read(t, "../../../docs/guide/phones.md")
	offline := strings.NewReplacer("google()", "", "mavenCentral()", fmt.Sprintf("maven(%q)", "file://"+centralRepository(t)))
	for name, text := range map[string]string{
		"settings.gradle.kts": offline.Replace(blocks.Named(t, "settings.gradle.kts")),
		"build.gradle.kts":    "plugins { java }\n" + blocks.Named(t, "build.gradle.kts") + printClassPath,
		"Hello.kt":            strings.Replace(blocks.Named(t, "Hello.kt"), "localhost:8080", startDev(t).pages[0], 1),
		"ChatModel.kt":        blocks.Named(t, "ChatModel.kt"),
	} {
		succeed(t, os.WriteFile(filepath.Join(project, name), []byte(text), 0o600))
	}

	run := func(program string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir = project
		cmd.Env = append(os.Environ(), "GRADLE_USER_HOME="+filepath.Join(project, "home"), "JAVA_OPTS=-Xmx512m -XX:TieredStopAtLevel=1")
		cmd.Stderr = t.Output()
		out, err := cmd.Output()
		succeed(t, commandError(string(out), err))
		return strings.TrimSpace(string(out))
	}

	compilePath, runPath, _ := strings.Cut(run(gradle, "--offline", "--no-daemon", "--quiet", "classPaths"), "\n")
	run("kotlinc", "-Werror", "-no-stdlib", "-cp", compilePath, "-d", "classes", "Hello.kt", "ChatModel.kt")
	wantText(t, run("java", "-cp", "classes:"+runPath, "HelloKt"), "Ada: hello from Kotlin")
}

// centralRepository stands for Maven Central. It has this machine's jars under the versions that the SDK's POM names.
func centralRepository(t *testing.T) string {
	const okio = "<dependency><groupId>com.squareup.okio</groupId><artifactId>okio</artifactId><version>1.16.0</version></dependency>"
	libraries := []struct{ group, artifact, version, dependencies string }{
		{"org.jetbrains.kotlin", "kotlin-stdlib", "2.1.0", ""},
		{"org.jetbrains.kotlinx", "kotlinx-coroutines-core-jvm", "1.8.0", ""},
		{"com.squareup.okhttp3", "okhttp", "3.13.1", okio},
		{"com.squareup.okio", "okio", "1.16.0", ""},
		{"com.google.code.gson", "gson", "2.10", ""},
	}

	jars := map[string]string{}
	for _, path := range filepath.SplitList(kotlin.Build(t, "classpath")) {
		jars[strings.TrimSuffix(filepath.Base(path), ".jar")] = path
	}

	repository := t.TempDir()
	for _, l := range libraries {
		folder := filepath.Join(repository, strings.ReplaceAll(l.group, ".", "/"), l.artifact, l.version)
		base := filepath.Join(folder, l.artifact+"-"+l.version)
		pom := fmt.Sprintf("<project><modelVersion>4.0.0</modelVersion><groupId>%s</groupId><artifactId>%s</artifactId>"+
			"<version>%s</version><dependencies>%s</dependencies></project>", l.group, l.artifact, l.version, l.dependencies)

		succeed(t, os.MkdirAll(folder, 0o700))
		succeed(t, os.WriteFile(base+".pom", []byte(pom), 0o600))
		succeed(t, os.Symlink(jars[l.artifact], base+".jar"))
	}
	return repository
}
