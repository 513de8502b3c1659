#!/usr/bin/env bash
# Usage: build.sh classpath|tests|maven [VERSION FOLDER]
#   classpath  prints the libraries that the SDK needs
#   tests      compiles the SDK and its tests, and prints the class path that runs them
#   maven      writes a Maven repository with the SDK as VERSION into FOLDER
# It needs kotlinc, a JDK, and the jars of OkHttp, Okio and Gson: Debian's, or those in the folder JARS.
set -euo pipefail
export LC_ALL=C
caller=$PWD
cd "$(dirname "$0")"

fail() { echo "$*" >&2; exit 1; }

command -v kotlinc >/dev/null || fail "kotlinc is missing: run this through make, or put Kotlin 2.3 into PATH"
kotlin_lib=$(dirname "$(realpath "$(command -v kotlinc)")")/../lib
libraries=$kotlin_lib/kotlin-stdlib.jar:$kotlin_lib/kotlinx-coroutines-core-jvm.jar
for name in okhttp okio gson; do
	jar=${JARS:-/usr/share/java}/$name.jar
	[ -f "$jar" ] || fail "$jar is missing: install libokhttp-java and libgoogle-gson-java, or set JARS to a folder with that file"
	libraries+=:$jar
done
test_libraries=$libraries:$kotlin_lib/kotlin-test.jar:$kotlin_lib/kotlin-metadata-jvm.jar

# compile NAME SOURCES FLAG... compiles into build/NAME, unless that is current. Its inputs include the SDK's sources.
compile() {
	local out=build/$1 sources=$2 sum
	shift 2
	sum=$({ echo "$test_libraries"; find build.sh src "$sources" -type f | sort -u | xargs cksum; } | cksum)
	[ "$sum" != "$(cat "$out.sum" 2>/dev/null)" ] || return 0

	# The compiler ends before the JVM's optimising compiler would pay off.
	rm -rf "$out" "$out.sum"
	JAVA_OPTS="-Xmx1g -XX:TieredStopAtLevel=1 -XX:+UseSerialGC" kotlinc -Werror -jvm-target 1.8 -d "$out" "$@" "$sources" >&2
	echo "$sum" >"$out.sum"
}

# Apps with an older Kotlin can use the library, because it is compiled for the version in the POM.
compile_sdk() {
	compile classes src -cp "$libraries" -module-name barrage-client -Xexplicit-api=strict \
		-language-version 2.1 -api-version 2.1 -Xjdk-release=8
}

# pack FOLDER JAR writes the same bytes on every machine: in order, with one date, and without compression.
pack() {
	(cd "$1" && find . -type f | sort | xargs jar --create --no-compress --no-manifest --date 2000-01-01T00:00:00Z --file "$2")
}

write_maven() {
	local version=$1 artifact=$2/im/barrage/barrage-client
	local base=$artifact/$version/barrage-client-$version
	mkdir -p "$artifact/$version"

	pack build/classes "$base.jar"
	pack src "$base-sources.jar"
	sed "s|<version>0.0.0</version>|<version>$version</version>|" pom.xml >"$base.pom"
	for file in "$base.jar" "$base-sources.jar" "$base.pom"; do
		shasum "$file" | cut -d ' ' -f 1 >"$file.sha1"
	done
}

# Tests of several packages may call this at once.
mkdir -p build
exec 9>build/lock
! command -v flock >/dev/null || flock 9

case "$#:${1:-}" in
1:classpath) echo "$libraries" ;;
1:tests)
	compile_sdk
	compile tests test -cp "$test_libraries:build/classes" -Xfriend-paths=build/classes
	echo "$PWD/build/classes:$PWD/build/tests:$test_libraries"
	;;
3:maven)
	[[ $2 =~ ^[0-9][0-9A-Za-z.-]*$ ]] || fail "version \"$2\": want one such as 1.2.3, without a leading v"
	compile_sdk
	write_maven "$2" "$(cd "$caller" && mkdir -p "$3" && cd "$3" && pwd)"
	;;
*) fail "usage: build.sh classpath|tests|maven [VERSION FOLDER]" ;;
esac
