import 'errors.dart';

/// The kind of network that the device uses.
enum NetworkType { wifi, cellular, ethernet, other, none }

/// The state of a client's connection.
sealed class ClientState {}

/// The client has no connection, and keeps trying.
final class Connecting extends ClientState {
  Connecting([this.error]);

  /// Why the last connection or attempt failed.
  final BarrageException? error;

  @override
  String toString() => 'Connecting(${error ?? ''})';
}

/// The client is connected to an edge.
final class Connected extends ClientState {
  Connected(this.endpoint, this.region, this.edge, this.user);

  final Uri endpoint;
  final String region;
  final String edge;
  final String user;

  @override
  String toString() => 'Connected($endpoint, $region)';
}

/// The client has stopped. Unless the application has closed it, `reconnect()`
/// starts it again.
final class Closed extends ClientState {
  Closed(this.error);

  /// The reason. Its code is `closed` if the application closed the client.
  final BarrageException error;

  @override
  String toString() => 'Closed($error)';
}
