// Package restless plays a restless viewer with each SDK against real edges. A seed decides how the
// viewer swipes between rooms, signs in and out, is suspended and loses its connection, while joins
// are slow, keys are rotated, rooms are cleared and the cluster is restored. At each check, the viewer
// must be in exactly the rooms of its open pages, each page must have had every message once, or a gap,
// and every line that it lists must equal the room's history.
//
// Each viewer is a process, called a driver, that uses an SDK as an app would. It reads commands and
// writes events, one JSON object in each line. The drivers are app.ts, app_test.go,
// protocol/dart/test/drivers/restless.dart and protocol/kotlin/test/drivers/Restless.kt.
package restless

//tiers:norace the code under test runs in other processes
//tiers:alone its many processes would take the CPU time of other packages
