# The milter for Holdfast. It listens on localhost:11332 and scans messages itself.
milter = true;
# The number of scanning processes.
count = 2;
# The connection is idle while a slow client sends its message.
timeout = 1h;
upstream "local" {
  default = true;
  self_scan = true;
}
