module completions {

  def "nu-complete rqctl node" [] {
    ^"rqctl" node list -o name --connect-timeout 1s | complete | get stdout | lines
  }

  def "nu-complete rqctl profile" [] {
    ^"rqctl" profile list -o name --connect-timeout 1s | complete | get stdout | lines
  }

  def "nu-complete rqctl tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl log_format" [] {
    [ "text" "json" ]
  }

  # Administer an rq cluster
  export extern rqctl [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    --version(-V)             # Print version
  ]

  def "nu-complete rqctl status tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl status output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl status progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl status log_format" [] {
    [ "text" "json" ]
  }

  # Show the leader, replication lag, problems, and what to do about them
  export extern "rqctl status" [
    --watch(-w)               # Refresh every 2 seconds, until Ctrl-C
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl status tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl status output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl status progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl status log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl health tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl health output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl health progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl health log_format" [] {
    [ "text" "json" ]
  }

  # Check whether the cluster is ready; exits with code 6 if not
  export extern "rqctl health" [
    --live                    # Check only that a node responds, even without a leader (liveness)
    --sync                    # Also check that the node has caught up with the leader
    --all                     # Check every member, not just the first host that responds
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl health tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl health output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl health progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl health log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl doctor fail_on" [] {
    [ "ok" "note" "warning" "critical" ]
  }

  def "nu-complete rqctl doctor skip" [] {
    [ "health" "voters" "auth" "tls" "certificates" "backups" "disk" "latency" "clocks" "versions" "settings" "schema" ]
  }

  def "nu-complete rqctl doctor tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl doctor output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl doctor progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl doctor log_format" [] {
    [ "text" "json" ]
  }

  # Review a cluster for production: voters, security, backups, disks and settings
  export extern "rqctl doctor" [
    --fail-on: string@"nu-complete rqctl doctor fail_on" # Lowest severity that gives exit code 8
    --max-age: string         # Maximum age of the last backup and of the last restore test
    --backups: directory      # Directory or URL of backups to compare with. If given, its newest backup must have all writes, or satisfy --max-age [default: the profile's store]
    --skip: string@"nu-complete rqctl doctor skip" # Checks to leave out, separated by commas
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl doctor tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl doctor output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl doctor progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl doctor log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl report tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl report output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl report progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl report log_format" [] {
    [ "text" "json" ]
  }

  # Show what happened during a period: the incidents, their causes, and the costliest statements
  export extern "rqctl report" [
    --since: string           # Start of the period, like 22:00, 12h for twelve hours ago, or 2026-11-20T10:00Z. Without a zone, local time [default: 24 hours before its end]
    --until: string           # End of the period [default: now]
    --at: string              # Report on the 15 minutes before and after this time
    --dir: path               # Also read the data directory of a node that is down, or a file from diag bundle; may be repeated. No cluster is needed then
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl report tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl report output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl report progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl report log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl demo tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl demo output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl demo progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl demo log_format" [] {
    [ "text" "json" ]
  }

  # Start a local cluster with sample data, and open a SQL shell on it
  export extern "rqctl demo" [
    --nodes: string           # Number of nodes [default: 3, or as many as --dir has]
    --dir: directory          # Keep the data in this directory, or continue with the demo in it [default: a temporary directory]
    --port: string            # HTTP port of node 1; each node uses two consecutive ports. 0 picks free ports
    --no-shell                # Do not open rqsh: print the addresses when the cluster is ready, and run until Ctrl-C or SIGTERM
    --empty                   # Do not load the sample database
    --mount: directory        # Also show the database as app.db in this empty directory, as rqctl mount does
    --rqd: path               # Path of rqd [default: next to this program, or in PATH]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl demo tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl demo output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl demo progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl demo log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl demo kill tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl demo kill output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl demo kill progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl demo kill log_format" [] {
    [ "text" "json" ]
  }

  # Kill a node of the running demo, as a crash would
  export extern "rqctl demo kill" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl demo kill tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl demo kill output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl demo kill progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl demo kill log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Node ID, or the word leader
  ]

  def "nu-complete rqctl demo start tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl demo start output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl demo start progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl demo start log_format" [] {
    [ "text" "json" ]
  }

  # Start a stopped node of the running demo again
  export extern "rqctl demo start" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl demo start tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl demo start output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl demo start progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl demo start log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    node?: string             # Node ID [default: all stopped nodes]
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl demo help" [
  ]

  # Kill a node of the running demo, as a crash would
  export extern "rqctl demo help kill" [
  ]

  # Start a stopped node of the running demo again
  export extern "rqctl demo help start" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl demo help help" [
  ]

  def "nu-complete rqctl mount tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl mount output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl mount progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl mount log_format" [] {
    [ "text" "json" ]
  }

  # Show the database as an ordinary SQLite file, for unmodified applications
  export extern "rqctl mount" [
    --name: string            # File name of the database
    --bind: path              # Also show the database at this path, where it cannot be renamed or deleted. Needs root
    --cache-dir: directory    # Directory of the local copy [default: below ~/.cache/rq/mounts]
    --read-only               # Reject writes
    --stale-reads             # Read without a lease: other writers do not wait for this host, and reads continue without the cluster
    --exclusive               # Run the command on one host at a time. Other mounts with this flag wait as standbys
    --lease: string           # How long after a failure of the active host a standby takes over
    --run-as: string          # Run the command as this user. Needs root
    --owner: string           # Owner of the files [default: that of --run-as, or the current user]
    --mode: string            # Permissions of the files, in octal
    --allow-other             # Let other users use the files, as far as --mode permits. Implied by another owner
    --address: string         # Floating IPv4 or IPv6 address that the active host holds: a free one in the hosts' subnet. Repeatable. Needs root
    --takeover-command: string # Shell command to run once the application has started on this host. It is retried until it succeeds
    --restart-on: string      # Exit code after which the command is started again on the same host. Repeatable
    --health-command: string  # Shell command that checks the application every 2 seconds. Three failures in a row move or restart it
    --health-grace: string    # How long the application may take to pass its first health check
    --stop-command: string    # Shell command that stops the application. SIGTERM follows
    --stop-timeout: string    # How long a stop may take before SIGKILL, while the lease is renewed [default: 30s; no limit after a signal to the mount]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl mount tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl mount output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl mount progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl mount log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    directory: directory      # Empty directory in which the database appears; created if absent
  ]

  def "nu-complete rqctl handover tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl handover output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl handover progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl handover log_format" [] {
    [ "text" "json" ]
  }

  # Move the command of an exclusive mount to a standby
  export extern "rqctl handover" [
    --to: string              # Host of the standby, as rqctl status shows it [default: the one that has waited longest]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl handover tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl handover output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl handover progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl handover log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl app tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app log_format" [] {
    [ "text" "json" ]
  }

  # Replicate an application's data directory, so that the application survives the loss of its host
  export extern "rqctl app" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl app create tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app create output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app create progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app create log_format" [] {
    [ "text" "json" ]
  }

  # Create an application's directory, empty or from existing files
  export extern "rqctl app create" [
    --from: directory         # Copy this directory, verify the copy, and move the original to DIR.before-rq
    --size: string            # Size limit, like 500MB or 2GiB [default: 1GB, or twice the source if that is more, plus space for a database server's WAL]
    --local: string           # Keep matching paths on the host, without replication: cache, 'app.log*' or data/tmp; may be repeated
    --compose                 # DIR is a Docker Compose project: stop it, copy its volumes and bound paths too, and pin its images. Needs root
    --no-compose              # Copy only the files of DIR, although it has a Compose file, and leave out the project's volumes and images
    --keep-on-host: string    # Do not replicate this target of a symbolic link, or with --compose this bound path or volume, such as a media library. Each host must have it; may be repeated
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app create tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app create output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app create progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app create log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Name of the application
  ]

  def "nu-complete rqctl app deploy tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app deploy output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app deploy progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app deploy log_format" [] {
    [ "text" "json" ]
  }

  # Apply a Compose project's edited files or new images, with a restore point
  export extern "rqctl app deploy" [
    --pull                    # Pull the newest image of each tag
    --build                   # Build the images of the services that have a build section
    --without-standby         # Do not wait until a standby can run the new deployment
    --move-volumes            # Move the volumes of an older project out of its folder, to /var/lib/rq-compose/NAME
    --keep-on-host: string    # Do not replicate this new bound path or volume. Each host must have it; may be repeated
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app deploy tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app deploy output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app deploy progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app deploy log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Name of the application
  ]

  def "nu-complete rqctl app resize tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app resize output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app resize progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app resize log_format" [] {
    [ "text" "json" ]
  }

  # Change the size limit of a directory, also while its application runs
  export extern "rqctl app resize" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app resize tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app resize output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app resize progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app resize log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Name of the application
    size: string              # New size limit, like 500MB or 2GiB
  ]

  def "nu-complete rqctl app set-local tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app set-local output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app set-local progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app set-local log_format" [] {
    [ "text" "json" ]
  }

  # Replace the patterns of the paths that stay on the host, while the application is stopped
  export extern "rqctl app set-local" [
    --none                    # Remove all patterns
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app set-local tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app set-local output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app set-local progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app set-local log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Name of the application
    ...patterns: string       # All new patterns, as for "app create --local"
  ]

  def "nu-complete rqctl app export tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app export output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app export progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app export log_format" [] {
    [ "text" "json" ]
  }

  # Write one consistent state of a directory to local files, also while its application runs
  export extern "rqctl app export" [
    --at: string              # Restore point: a time like 2026-11-20T10:00Z or "10m ago", an ID like tx5012, or the name of a hold
    --from: path              # Backup, directory of backups, or archive; a path or a URL [default with --at: the cluster's archive]
    --to: path                # New or empty directory, or a new file whose name ends with .tar
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app export tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app export output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app export progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app export log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Name of the application
  ]

  def "nu-complete rqctl app restore tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app restore output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app restore progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app restore log_format" [] {
    [ "text" "json" ]
  }

  # Restore one application's directory, and restart that application
  export extern "rqctl app restore" [
    --at: string              # Restore point: a time like 2026-11-20T10:00Z or "10m ago", an ID like tx5012, or the name of a hold
    --from: path              # Backup, directory of backups, or archive; a path or a URL [default with --at: the cluster's archive]
    --as: string              # Create a new application with this name, and leave the original unchanged
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app restore tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app restore output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app restore progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app restore log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Name of the application
  ]

  def "nu-complete rqctl app remove tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app remove output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app remove progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app remove log_format" [] {
    [ "text" "json" ]
  }

  # Stop an application and delete its directory
  export extern "rqctl app remove" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app remove tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app remove output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app remove progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app remove log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Name of the application
  ]

  def "nu-complete rqctl app run tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app run output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app run progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app run log_format" [] {
    [ "text" "json" ]
  }

  # Run an application on its directory, or wait as a standby
  export extern "rqctl app run" [
    --compose                 # Run the Docker Compose project of "app create --compose", instead of a command. Needs root
    --lease: string           # How long after a failure of the active host a standby takes over
    --run-as: string          # Run all commands as this user. Needs root
    --cache-dir: directory    # Directory of this host's local files and state [default: below ~/.cache/rq/mounts]
    --allow-other             # Let other users use the files, as far as their modes permit. Implied for root
    --address: string         # Floating IPv4 or IPv6 address that the active host holds: a free one in the hosts' subnet. Repeatable. Needs root
    --takeover-command: string # Shell command to run once the application has started on this host. It is retried until it succeeds
    --restart-on: string      # Exit code after which the command is started again on the same host. Repeatable
    --health-command: string  # Shell command that checks the application every 2 seconds. Three failures in a row move or restart it
    --health-grace: string    # How long the application may take to pass its first health check
    --stop-command: string    # Shell command that stops the application. SIGTERM follows
    --stop-timeout: string    # How long a stop may take before SIGKILL, while the lease is renewed [default: 30s; 15m for a Compose project]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app run tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app run output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app run progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app run log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Name of the application
    directory: directory      # Empty directory in which the files appear; created if absent. It rejects writes while nothing is mounted
  ]

  def "nu-complete rqctl app enable tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app enable output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app enable progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app enable log_format" [] {
    [ "text" "json" ]
  }

  # Make this machine a host: install and start "app run" as the systemd service rq-app@NAME
  export extern "rqctl app enable" [
    --compose                 # Run the Docker Compose project of "app create --compose", instead of a command. Needs root
    --lease: string           # How long after a failure of the active host a standby takes over
    --run-as: string          # Run all commands as this user. Needs root
    --cache-dir: directory    # Directory of this host's local files and state [default: below ~/.cache/rq/mounts]
    --allow-other             # Let other users use the files, as far as their modes permit. Implied for root
    --address: string         # Floating IPv4 or IPv6 address that the active host holds: a free one in the hosts' subnet. Repeatable. Needs root
    --takeover-command: string # Shell command to run once the application has started on this host. It is retried until it succeeds
    --restart-on: string      # Exit code after which the command is started again on the same host. Repeatable
    --health-command: string  # Shell command that checks the application every 2 seconds. Three failures in a row move or restart it
    --health-grace: string    # How long the application may take to pass its first health check
    --stop-command: string    # Shell command that stops the application. SIGTERM follows
    --stop-timeout: string    # How long a stop may take before SIGKILL, while the lease is renewed [default: 30s; 15m for a Compose project]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app enable tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app enable output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app enable progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app enable log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Name of the application
    directory: directory      # Empty directory in which the files appear; created if absent. It rejects writes while nothing is mounted
  ]

  def "nu-complete rqctl app disable tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app disable output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app disable progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app disable log_format" [] {
    [ "text" "json" ]
  }

  # Hand an application over to a standby, and remove its systemd service from this machine
  export extern "rqctl app disable" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app disable tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app disable output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app disable progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app disable log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Name of the application
  ]

  def "nu-complete rqctl app exec tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app exec output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app exec progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app exec log_format" [] {
    [ "text" "json" ]
  }

  # Run one command on the directory of a stopped application
  export extern "rqctl app exec" [
    --lease: string           # The command is stopped within this time if the cluster becomes unreachable
    --run-as: string          # Run the command as this user. Needs root
    --cache-dir: directory    # Directory of this host's local files and state [default: below ~/.cache/rq/mounts]
    --allow-other             # Let other users use the files, as far as their modes permit. Implied for root
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app exec tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app exec output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app exec progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app exec log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Name of the application
    directory: directory      # Empty directory in which the files appear; created if absent
  ]

  def "nu-complete rqctl app list tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app list output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app list progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app list log_format" [] {
    [ "text" "json" ]
  }

  # List the applications, with their hosts and their space
  export extern "rqctl app list" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app list tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app list output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app list progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app list log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name?: string             # Show only this application, with its local patterns and largest paths
  ]

  def "nu-complete rqctl app handover tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app handover output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app handover progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app handover log_format" [] {
    [ "text" "json" ]
  }

  # Move an application to a standby, and wait until it is healthy
  export extern "rqctl app handover" [
    --to: string              # Host name of the standby; nothing happens if that host is active [default: the one that has waited longest]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app handover tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app handover output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app handover progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app handover log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name?: string             # Name of the application [default: the command of the exclusive mounts]
  ]

  def "nu-complete rqctl app restart tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app restart output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app restart progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app restart log_format" [] {
    [ "text" "json" ]
  }

  # Restart an application on its active host
  export extern "rqctl app restart" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app restart tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app restart output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app restart progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app restart log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name?: string             # Name of the application [default: the command of the exclusive mounts]
  ]

  def "nu-complete rqctl app stop tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app stop output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app stop progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app stop log_format" [] {
    [ "text" "json" ]
  }

  # Stop an application until "app start"; its hosts wait as standbys
  export extern "rqctl app stop" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app stop tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app stop output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app stop progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app stop log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name?: string             # Name of the application [default: the command of the exclusive mounts]
  ]

  def "nu-complete rqctl app start tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app start output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app start progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app start log_format" [] {
    [ "text" "json" ]
  }

  # Let a stopped or waiting application run
  export extern "rqctl app start" [
    --accept-loss             # Continue without the writes that the cluster has lost
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app start tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app start output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app start progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app start log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name?: string             # Name of the application [default: the command of the exclusive mounts]
  ]

  def "nu-complete rqctl app forget tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl app forget output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl app forget progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl app forget log_format" [] {
    [ "text" "json" ]
  }

  # Stop reporting an application that has no hosts; its data stays
  export extern "rqctl app forget" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl app forget tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl app forget output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl app forget progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl app forget log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name?: string             # Name of the application [default: the command of the exclusive mounts]
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl app help" [
  ]

  # Create an application's directory, empty or from existing files
  export extern "rqctl app help create" [
  ]

  # Apply a Compose project's edited files or new images, with a restore point
  export extern "rqctl app help deploy" [
  ]

  # Change the size limit of a directory, also while its application runs
  export extern "rqctl app help resize" [
  ]

  # Replace the patterns of the paths that stay on the host, while the application is stopped
  export extern "rqctl app help set-local" [
  ]

  # Write one consistent state of a directory to local files, also while its application runs
  export extern "rqctl app help export" [
  ]

  # Restore one application's directory, and restart that application
  export extern "rqctl app help restore" [
  ]

  # Stop an application and delete its directory
  export extern "rqctl app help remove" [
  ]

  # Run an application on its directory, or wait as a standby
  export extern "rqctl app help run" [
  ]

  # Make this machine a host: install and start "app run" as the systemd service rq-app@NAME
  export extern "rqctl app help enable" [
  ]

  # Hand an application over to a standby, and remove its systemd service from this machine
  export extern "rqctl app help disable" [
  ]

  # Run one command on the directory of a stopped application
  export extern "rqctl app help exec" [
  ]

  # List the applications, with their hosts and their space
  export extern "rqctl app help list" [
  ]

  # Move an application to a standby, and wait until it is healthy
  export extern "rqctl app help handover" [
  ]

  # Restart an application on its active host
  export extern "rqctl app help restart" [
  ]

  # Stop an application until "app start"; its hosts wait as standbys
  export extern "rqctl app help stop" [
  ]

  # Let a stopped or waiting application run
  export extern "rqctl app help start" [
  ]

  # Stop reporting an application that has no hosts; its data stays
  export extern "rqctl app help forget" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl app help help" [
  ]

  def "nu-complete rqctl init tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl init output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl init progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl init log_format" [] {
    [ "text" "json" ]
  }

  # Write the configuration, certificates and users of a secure cluster
  export extern "rqctl init" [
    --name: string            # Name of the cluster, used for the profile and the directory [default: prod, or apps with --apps]
    --dir: directory          # Directory to create [default: ./NAME]
    --archive: directory      # Bucket URL or shared directory of the continuous archive, for point-in-time recovery
    --encrypt                 # Create a key pair, and encrypt the archive and the nightly backups with it
    --data-dir: directory     # Data directory on the hosts; a relative path is relative to rqd.toml [default: /var/lib/rq, or data if all hosts are loopback addresses]
    --instance                # Run the nodes as the service rqd@NAME, beside those of another cluster on the same hosts. Hosts without a port get the next one that no profile uses there: 4011, 4021 and so on. Each instance needs `MemoryMax=`, and a volume or a project quota of its own; see rqctl manual databases
    --apps                    # Set up a cluster for rqctl app: root on each host gets a profile with which to run and restore applications
    --add                     # Add the hosts to the directory of an earlier init, with the settings of its first host
    --replica                 # With --add: make the hosts read replicas, which get neither the backup key nor the right to join as a voter
    --kubernetes              # Write Kubernetes manifests for three nodes, instead of directories for hosts
    --image: string           # With --kubernetes: rq's image in your registry
    --namespace: string       # With --kubernetes: an existing namespace that has no other rq cluster [default: a new one, rq-NAME]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl init tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl init output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl init progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl init log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    ...nodes: string          # Host names or IP addresses at which clients and nodes reach each node. The node ID defaults to the host, and the HTTP port to 4001; the Raft port is the next one
  ]

  def "nu-complete rqctl node tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl node output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl node progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl node log_format" [] {
    [ "text" "json" ]
  }

  # List, add, remove, promote, drain and restart members
  export extern "rqctl node" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl node output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl node progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl node log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl node list tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl node list output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl node list progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl node list log_format" [] {
    [ "text" "json" ]
  }

  # List the members of the cluster
  export extern "rqctl node list" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node list tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl node list output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl node list progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl node list log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl node show tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl node show output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl node show progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl node show log_format" [] {
    [ "text" "json" ]
  }

  # Show the details of a member
  export extern "rqctl node show" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node show tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl node show output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl node show progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl node show log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Node ID
  ]

  def "nu-complete rqctl node add tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl node add output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl node add progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl node add log_format" [] {
    [ "text" "json" ]
  }

  # Print the command that starts a new node, and wait until it has joined
  export extern "rqctl node add" [
    --replica                 # Add a read replica, which does not vote
    --within: string          # How long to wait for the node [default: --timeout, or 5m]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node add tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl node add output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl node add progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl node add log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # ID of the new node
  ]

  def "nu-complete rqctl node promote tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl node promote output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl node promote progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl node promote log_format" [] {
    [ "text" "json" ]
  }

  # Make a read replica a voter, regardless of its flags
  export extern "rqctl node promote" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node promote tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl node promote output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl node promote progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl node promote log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Node ID
  ]

  def "nu-complete rqctl node demote tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl node demote output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl node demote progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl node demote log_format" [] {
    [ "text" "json" ]
  }

  # Make a voter a read replica, regardless of its flags
  export extern "rqctl node demote" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node demote tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl node demote output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl node demote progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl node demote log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Node ID
  ]

  def "nu-complete rqctl node drain tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl node drain output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl node drain progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl node drain log_format" [] {
    [ "text" "json" ]
  }

  # Prepare a node to be stopped: transfer leadership, and check that the others have a quorum
  export extern "rqctl node drain" [
    --hold: string            # Have the cluster remember the drain, for at most this long
    --wait                    # If the quorum needs the node, wait up to --within instead of exiting with code 11
    --within: string          # How long to wait [default: --timeout, or 1m]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node drain tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl node drain output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl node drain progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl node drain log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Node ID
  ]

  def "nu-complete rqctl node resume tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl node resume output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl node resume progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl node resume log_format" [] {
    [ "text" "json" ]
  }

  # End a drain that --hold has recorded, without restarting the node
  export extern "rqctl node resume" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node resume tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl node resume output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl node resume progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl node resume log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Node ID
  ]

  def "nu-complete rqctl node roll accept" [] {
    [ "address" "reachability" "stores" "health" "voters" "auth" "tls" "certificates" "backups" "disk" "latency" "clocks" "settings" ]
  }

  def "nu-complete rqctl node roll tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl node roll output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl node roll progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl node roll log_format" [] {
    [ "text" "json" ]
  }

  # Restart or upgrade all members, one at a time (rolling restart)
  export extern "rqctl node roll" [
    --only: string            # Restart only these nodes, to continue a roll; the first one may be down or drained
    --within: string          # How long to wait for each drain, and for each restart [default: --timeout, or 5m]
    --settle: string          # How long the cluster must stay healthy after each restart, in addition to --within
    --accept: string@"nu-complete rqctl node roll accept" # Continue despite intended changes of these kinds; a roll that stops names the kind
    --baseline: string        # Compare with the state before an earlier roll, as printed in the command that continues it
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node roll tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl node roll output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl node roll progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl node roll log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl node remove tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl node remove output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl node remove progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl node remove log_format" [] {
    [ "text" "json" ]
  }

  # Permanently remove (decommission) a member
  export extern "rqctl node remove" [
    --force                   # Remove it even if the remaining voters that are reachable and not drained are not a quorum
    --if-exists               # Succeed if the node is not a member
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node remove tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl node remove output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl node remove progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl node remove log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Node ID
  ]

  def "nu-complete rqctl node wait states" [] {
    [ "ready" "caught-up" "voter" "replica" "gone" ]
  }

  def "nu-complete rqctl node wait tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl node wait output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl node wait progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl node wait log_format" [] {
    [ "text" "json" ]
  }

  # Wait until a member reaches a state; exits with code 124 on timeout
  export extern "rqctl node wait" [
    --for: string@"nu-complete rqctl node wait states" # State to wait for; with a comma-separated list, all must hold
    --within: string          # How long to wait [default: --timeout, or 5m]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node wait tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl node wait output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl node wait progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl node wait log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Node ID
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl node help" [
  ]

  # List the members of the cluster
  export extern "rqctl node help list" [
  ]

  # Show the details of a member
  export extern "rqctl node help show" [
  ]

  # Print the command that starts a new node, and wait until it has joined
  export extern "rqctl node help add" [
  ]

  # Make a read replica a voter, regardless of its flags
  export extern "rqctl node help promote" [
  ]

  # Make a voter a read replica, regardless of its flags
  export extern "rqctl node help demote" [
  ]

  # Prepare a node to be stopped: transfer leadership, and check that the others have a quorum
  export extern "rqctl node help drain" [
  ]

  # End a drain that --hold has recorded, without restarting the node
  export extern "rqctl node help resume" [
  ]

  # Restart or upgrade all members, one at a time (rolling restart)
  export extern "rqctl node help roll" [
  ]

  # Permanently remove (decommission) a member
  export extern "rqctl node help remove" [
  ]

  # Wait until a member reaches a state; exits with code 124 on timeout
  export extern "rqctl node help wait" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl node help help" [
  ]

  def "nu-complete rqctl leader tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl leader output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl leader progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl leader log_format" [] {
    [ "text" "json" ]
  }

  # Show the leader, or transfer leadership
  export extern "rqctl leader" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl leader tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl leader output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl leader progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl leader log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl leader show tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl leader show output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl leader show progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl leader show log_format" [] {
    [ "text" "json" ]
  }

  # Show the leader
  export extern "rqctl leader show" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl leader show tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl leader show output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl leader show progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl leader show log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl leader transfer tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl leader transfer output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl leader transfer progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl leader transfer log_format" [] {
    [ "text" "json" ]
  }

  # Transfer leadership to a specific node
  export extern "rqctl leader transfer" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl leader transfer tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl leader transfer output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl leader transfer progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl leader transfer log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Node ID
  ]

  def "nu-complete rqctl leader stepdown tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl leader stepdown output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl leader stepdown progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl leader stepdown log_format" [] {
    [ "text" "json" ]
  }

  # Transfer leadership to the best candidate
  export extern "rqctl leader stepdown" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl leader stepdown tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl leader stepdown output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl leader stepdown progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl leader stepdown log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl leader help" [
  ]

  # Show the leader
  export extern "rqctl leader help show" [
  ]

  # Transfer leadership to a specific node
  export extern "rqctl leader help transfer" [
  ]

  # Transfer leadership to the best candidate
  export extern "rqctl leader help stepdown" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl leader help help" [
  ]

  def "nu-complete rqctl snapshot tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl snapshot output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl snapshot progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl snapshot log_format" [] {
    [ "text" "json" ]
  }

  # Make the database durable and truncate the Raft log
  export extern "rqctl snapshot" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl snapshot tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl snapshot output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl snapshot progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl snapshot log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl snapshot create tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl snapshot create output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl snapshot create progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl snapshot create log_format" [] {
    [ "text" "json" ]
  }

  # Take a Raft snapshot on one node now
  export extern "rqctl snapshot create" [
    --node: string@"nu-complete rqctl node"            # Node ID [default: the first host that responds]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl snapshot create tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl snapshot create output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl snapshot create progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl snapshot create log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl snapshot reap tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl snapshot reap output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl snapshot reap progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl snapshot reap log_format" [] {
    [ "text" "json" ]
  }

  # Remove the old snapshots of an rqlite node; rq keeps none
  export extern "rqctl snapshot reap" [
    --node: string@"nu-complete rqctl node"            # Node ID [default: the first host that responds]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl snapshot reap tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl snapshot reap output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl snapshot reap progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl snapshot reap log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl snapshot help" [
  ]

  # Take a Raft snapshot on one node now
  export extern "rqctl snapshot help create" [
  ]

  # Remove the old snapshots of an rqlite node; rq keeps none
  export extern "rqctl snapshot help reap" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl snapshot help help" [
  ]

  def "nu-complete rqctl transaction tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl transaction output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl transaction progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl transaction log_format" [] {
    [ "text" "json" ]
  }

  # List and abort open transactions
  export extern "rqctl transaction" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl transaction tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl transaction output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl transaction progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl transaction log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl transaction list tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl transaction list output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl transaction list progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl transaction list log_format" [] {
    [ "text" "json" ]
  }

  # List the open transactions of all nodes, oldest first
  export extern "rqctl transaction list" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl transaction list tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl transaction list output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl transaction list progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl transaction list log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl transaction abort tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl transaction abort output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl transaction abort progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl transaction abort log_format" [] {
    [ "text" "json" ]
  }

  # Roll back an open transaction, and release its write lock
  export extern "rqctl transaction abort" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl transaction abort tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl transaction abort output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl transaction abort progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl transaction abort log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    id: string                # Transaction ID, from rqctl transaction list
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl transaction help" [
  ]

  # List the open transactions of all nodes, oldest first
  export extern "rqctl transaction help list" [
  ]

  # Roll back an open transaction, and release its write lock
  export extern "rqctl transaction help abort" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl transaction help help" [
  ]

  def "nu-complete rqctl batch fk" [] {
    [ "y" "yes" "t" "true" "on" "1" "n" "no" "f" "false" "off" "0" ]
  }

  def "nu-complete rqctl batch tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl batch output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl batch progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl batch log_format" [] {
    [ "text" "json" ]
  }

  # Run a large UPDATE or DELETE in batches, so that other writes continue
  export extern "rqctl batch" [
    --file(-f): path          # Read the statement from this file, or from standard input for -
    --for: string             # Stop after this time, and print the command that continues
    --resume: string          # Continue a job from the position that its last run printed
    --repeatable              # Declare that updating a row twice does no harm, so that a batch with an unknown outcome is repeated
    --as-it-runs              # Accept that each batch evaluates the condition on the data of its moment, which earlier batches may have changed
    --fk: string@"nu-complete rqctl batch fk" # Enforce foreign keys and run their actions, or with --fk=false neither [default: from the profile or RQ_FK; otherwise enforce them, but refuse a statement that could cascade, unless the nodes have -fk]
    --batch-time: string      # How long the node should run each batch, and so delay other writes [default: 50ms]
    --max-rows: string        # Maximum number of rows in a batch [default: 20000]
    --pause: string           # Time between two batches [default: half the time of the last batch]
    --max-lag: string         # Wait while the replication lag of a running member exceeds this [default: 1s]
    --retries: string         # Retry transient failures this many times, after 1 s, 2 s, 4 s and so on, up to 5 minutes. A job that has begun first waits a minute for a failover
    --lock: path              # Lock file, created if missing; exits with code 10 if another run holds it
    --lock-wait: string       # Wait this long for the lock, like flock -w
    --metrics: path           # Write the result to this file as Prometheus metrics
    --jitter: string          # First sleep for a random time up to this, so that machines with the same crontab do not start together
    --on-success: string      # Shell command to run after a success; exits with code 3 if it fails
    --on-failure: string      # Shell command to run after a failure, with the reason in `RQ_ERROR` and `RQ_EXIT_CODE`
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl batch tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl batch output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl batch progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl batch log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    sql?: string              # One UPDATE or DELETE statement
  ]

  def "nu-complete rqctl shrink tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl shrink output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl shrink progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl shrink log_format" [] {
    [ "text" "json" ]
  }

  # Return the free pages of the database to the file system, while other writes continue
  export extern "rqctl shrink" [
    --for: string             # Stop after this time. The next run scans again, and has less to move
    --force                   # Shrink although a node reports damage, if the structure of the database is intact. The archive then takes over any wrong values
    --batch-time: string      # How long each step should take, and so delay other writes [default: 15ms]
    --max-pages: string       # Maximum number of pages that a step moves [default: 1024]
    --pause: string           # Time between two steps [default: half the time of the last step]
    --max-lag: string         # Wait while the replication lag of a running member exceeds this [default: 1s]
    --retries: string         # Retry transient failures this many times, after 1 s, 2 s, 4 s and so on, up to 5 minutes. A job that has begun first waits a minute for a failover
    --lock: path              # Lock file, created if missing; exits with code 10 if another run holds it
    --lock-wait: string       # Wait this long for the lock, like flock -w
    --metrics: path           # Write the result to this file as Prometheus metrics
    --jitter: string          # First sleep for a random time up to this, so that machines with the same crontab do not start together
    --on-success: string      # Shell command to run after a success; exits with code 3 if it fails
    --on-failure: string      # Shell command to run after a failure, with the reason in `RQ_ERROR` and `RQ_EXIT_CODE`
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl shrink tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl shrink output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl shrink progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl shrink log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl history tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl history output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl history progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl history log_format" [] {
    [ "text" "json" ]
  }

  # List recent writes: who changed which rows, when, and with which statement
  export extern "rqctl history" [
    --since: string           # Only writes at or after this time, like 10:00, 1h for one hour ago, or 2026-11-20T10:00Z. Without a zone, local time
    --until: string           # Only writes at or before this time
    --table: string           # Only the changes to this table; may be repeated
    --by: string              # Only the writes of this user
    --min-rows: string        # Only writes that changed at least this many rows
    --like: string            # Only writes with the same statements as this write, with any values
    --before: string          # Only writes that precede this write
    --row: string             # Show the changes of one row of --table: its primary key, with commas between the parts, or else its row ID
    --schema                  # List only migrations, with what each changed and lost
    --limit: string           # Maximum number of writes, newest first; 0 means all [default: 50 in a table, otherwise all]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl history tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl history output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl history progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl history log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl history show tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl history show output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl history show progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl history show log_format" [] {
    [ "text" "json" ]
  }

  # Show one write with its rows
  export extern "rqctl history show" [
    --rows: string            # Maximum number of rows
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl history show tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl history show output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl history show progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl history show log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    id: string                # ID of the write, like 5012.3
  ]

  def "nu-complete rqctl history forget tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl history forget output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl history forget progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl history forget log_format" [] {
    [ "text" "json" ]
  }

  # Permanently erase the writes up to a time from the history of all members
  export extern "rqctl history forget" [
    --until: string           # Time of the last write to erase, like now, 10:00 or 2026-11-20T10:00Z. Without a zone, local time
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl history forget tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl history forget output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl history forget progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl history forget log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl history help" [
  ]

  # Show one write with its rows
  export extern "rqctl history help show" [
  ]

  # Permanently erase the writes up to a time from the history of all members
  export extern "rqctl history help forget" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl history help help" [
  ]

  def "nu-complete rqctl undo tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl undo output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl undo progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl undo log_format" [] {
    [ "text" "json" ]
  }

  # Revert wrong writes or a bad migration, and keep all later writes
  export extern "rqctl undo" [
    --since: string           # Only writes at or after this time, like 10:00, 1h for one hour ago, or 2026-11-20T10:00Z. Without a zone, local time
    --until: string           # Only writes at or before this time
    --table: string           # Only the changes to this table; may be repeated
    --by: string              # Only the writes of this user
    --min-rows: string        # Only writes that changed at least this many rows
    --like: string            # Only writes with the same statements as this write, with any values
    --before: string          # Only writes that precede this write
    --keep-column: string     # Leave this column of updated rows as it is now, like updated_at or orders.updated_at; may be repeated
    --ignore-reassignments    # Also revert the values that later writes have set again without changing them, as many ORMs do
    --skip-conflicts          # Revert the other rows if some are in conflict with later writes, and save the skipped rows to a file
    --skipped-dir: directory  # Directory for the file of skipped rows [default: the current directory if it is writable, or the temporary one]
    --set-aside               # When rolling a migration back, keep the tables and columns that it added in new tables, if later writes changed them
    --fill: string            # When rolling a migration back, give the rows that were inserted later this value in a dropped column: a SQL literal, or plain text; may be repeated
    --as: string              # Put the lost rows and values of one --table into a new table with this name, and change nothing else
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl undo tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl undo output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl undo progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl undo log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    ...ids: string            # IDs of the writes, like 5012.3; rqctl history lists them
  ]

  def "nu-complete rqctl diff tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl diff output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl diff progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl diff log_format" [] {
    [ "text" "json" ]
  }

  # Compare the cluster, backups and restore points: the schema, and the rows of each table
  export extern "rqctl diff" [
    --at: string              # For A, use the newest backup or restore point at or before this time, as for `restore run`
    --to-at: string           # The same for B
    --table: string           # Compare only this table, with its indexes and triggers; may be repeated
    --rows                    # Show each row that differs
    --sql                     # Print a script that turns A into B without firing triggers, and fails whole if a row is no longer as in A
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl diff tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl diff output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl diff progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl diff log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    before?: path             # The old side: a backup, a directory of backups, an archive, or the word cluster [default: the cluster's archive]
    after?: path              # The new side [default: the cluster; with --to-at, the location of A]
  ]

  def "nu-complete rqctl rehearse strict" [] {
    [ "y" "yes" "t" "true" "on" "1" "n" "no" "f" "false" "off" "0" ]
  }

  def "nu-complete rqctl rehearse fk" [] {
    [ "y" "yes" "t" "true" "on" "1" "n" "no" "f" "false" "off" "0" ]
  }

  def "nu-complete rqctl rehearse tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl rehearse output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl rehearse progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl rehearse log_format" [] {
    [ "text" "json" ]
  }

  # Run a migration on a temporary copy, and show what it would change and lose
  export extern "rqctl rehearse" [
    --from: path              # Copy this backup or archive instead of the cluster's current database
    --at: string              # Copy the state at this time, from --from or else from the cluster's archive
    --strict: string@"nu-complete rqctl rehearse strict" # Fail on any loss or breakage; with --strict=false, only on lost rows
    --expect-change           # Fail if the migration changes nothing, as when a tool gives up at a question
    --rows                    # Show each row that differs
    --allow-loss: string      # Accept the findings on this table, TABLE.COLUMN, index, trigger, view or constraint, or one kind of them, like users.fax:not-null; may be repeated
    --fk: string@"nu-complete rqctl rehearse fk" # Enforce foreign keys and run their actions, or with --fk=false neither [default: from the profile or RQ_FK; otherwise enforce them, but refuse a statement that could cascade, unless the nodes have -fk]
    --extensions-path: path   # SQLite extensions for the copy, as for rqd -extensions-path
    --rqd: path               # Path of rqd [default: next to this program, or in PATH]
    --offline                 # Let the command connect to no TCP port but the copy's
    --accept-gaps             # Run the command although it cannot be kept from the real cluster in the ways that are named, and confine the rest
    --unconfined              # Do not keep the command from the ports and mounts of the real cluster
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl rehearse tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl rehearse output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl rehearse progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl rehearse log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    ...scripts: path          # SQL scripts to run on the copy in order, as for `load` [default: standard input; on a terminal, open rqsh]
  ]

  def "nu-complete rqctl top tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl top output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl top progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl top log_format" [] {
    [ "text" "json" ]
  }

  # Watch the nodes, the slowest statements, running reads and open transactions on one live screen
  export extern "rqctl top" [
    --once                    # Measure for one second, print the screen as plain text, and exit
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl top tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl top output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl top progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl top log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl query tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl query output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl query progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl query log_format" [] {
    [ "text" "json" ]
  }

  # Show statistics by statement, and list or cancel running queries
  export extern "rqctl query" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl query tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl query output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl query progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl query log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl query list tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl query list output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl query list progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl query list log_format" [] {
    [ "text" "json" ]
  }

  # List the long-running reads and writes of all nodes, with their users and clients
  export extern "rqctl query list" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl query list tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl query list output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl query list progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl query list log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl query cancel tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl query cancel output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl query cancel progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl query cancel log_format" [] {
    [ "text" "json" ]
  }

  # Cancel a read, or a write on all nodes; its client gets an error
  export extern "rqctl query cancel" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl query cancel tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl query cancel output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl query cancel progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl query cancel log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    id: string                # ID of the read or write, like db1/7 or 5012; rqctl query list shows it
  ]

  def "nu-complete rqctl query stats sort" [] {
    [ "time" "runs" "mean" "rows" "scanned" "steps" ]
  }

  def "nu-complete rqctl query stats tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl query stats output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl query stats progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl query stats log_format" [] {
    [ "text" "json" ]
  }

  # Show the statements that have taken most time on all nodes, grouped by their text without values
  export extern "rqctl query stats" [
    --sort: string@"nu-complete rqctl query stats sort" # What to rank by
    --limit: string           # Maximum number of statements; 0 means all [default: 20 in a table, otherwise all]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl query stats tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl query stats output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl query stats progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl query stats log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl query help" [
  ]

  # List the long-running reads and writes of all nodes, with their users and clients
  export extern "rqctl query help list" [
  ]

  # Cancel a read, or a write on all nodes; its client gets an error
  export extern "rqctl query help cancel" [
  ]

  # Show the statements that have taken most time on all nodes, grouped by their text without values
  export extern "rqctl query help stats" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl query help help" [
  ]

  def "nu-complete rqctl api tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl api output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl api progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl api log_format" [] {
    [ "text" "json" ]
  }

  # Send any request to the HTTP API
  export extern "rqctl api" [
    --data(-d): string        # Request body; @FILE reads it from a file, @- from standard input
    --jq: string              # Filter the response with a jq expression; prints one result per line, with strings unquoted
    --show-curl               # Print the equivalent curl command instead of sending the request; curl prompts for the password
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl api tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl api output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl api progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl api log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    method: string            # HTTP method: GET, POST or DELETE
    path: string              # Path and query, for example /status?key=store.raft
  ]

  def "nu-complete rqctl backup tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl backup output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl backup progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl backup log_format" [] {
    [ "text" "json" ]
  }

  # Create, list, verify and prune backups
  export extern "rqctl backup" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl backup output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl backup progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl backup log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl backup create format" [] {
    [ "sqlite" "delete" "sql" ]
  }

  def "nu-complete rqctl backup create compress" [] {
    [ "gzip" "zstd" "none" ]
  }

  def "nu-complete rqctl backup create tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl backup create output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl backup create progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl backup create log_format" [] {
    [ "text" "json" ]
  }

  # Back up the database to a file, a directory or an object store
  export extern "rqctl backup create" [
    --format: string@"nu-complete rqctl backup create format" # Backup format
    --vacuum                  # Omit free pages to make the file smaller; requires --format=sqlite
    --compress: string@"nu-complete rqctl backup create compress" # Compress the backup; gzip if no format is given [default: by file extension, .gz or .zst]
    --encrypt-to: string      # Encrypt to this age public key, or to the keys in this file; may be repeated. Other commands decrypt with --identity [default: the profile's recipients]
    --no-encrypt              # Write plain text, although the profile has recipients, or the other backups there are encrypted
    --tables: string          # Back up only these comma-separated tables; requires --format=sql
    --exclude-table: string   # Leave out this table, with its indexes and triggers; may be repeated. The backup is marked as partial
    --exclude-rows: string    # Leave out the rows of this table, but keep its definition; may be repeated. The backup is marked as partial
    --keep-index: string      # Keep this search index in a partial backup, although it may have the text of excluded rows; may be repeated
    --file-mode: string       # Permissions of a local backup and its manifest, in octal, like 640 [default: 600]
    --limit-rate: string      # Store at most this much per second on average, like 10MB
    --node: string@"nu-complete rqctl node"            # Back up this node's data, which may be out of date [default: the leader's]
    --force                   # Overwrite an existing file; another cluster's or a more advanced backup is kept under another name. For a directory: accept an empty database, or a new cluster as the successor of the previous one
    --no-check                # Skip SQLite's integrity check, the slowest step; the size and checksum are still checked
    --max-age: string         # Do nothing if a backup with the same --tables, exclusions and --encrypt-to is newer than this
    --retries: string         # Retry transient failures this many times, after 1 s, 2 s, 4 s and so on, up to 5 minutes
    --lock: path              # Lock file, created if missing; exits with code 10 if another run holds it
    --lock-wait: string       # Wait this long for the lock, like flock -w
    --metrics: path           # Write the result to this file as Prometheus metrics
    --jitter: string          # First sleep for a random time up to this, so that machines with the same crontab do not start together
    --on-success: string      # Shell command to run after a success; exits with code 3 if it fails
    --on-failure: string      # Shell command to run after a failure, with the reason in `RQ_ERROR` and `RQ_EXIT_CODE`
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup create tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl backup create output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl backup create progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl backup create log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    destination: path         # File, URL (`s3://BUCKET/NAME`, `gs://BUCKET/NAME`, `az://CONTAINER/NAME`, `sftp://HOST/PATH`, `webdavs://HOST/PATH`), or - for standard output. For a directory, or a name that ends in /, the file is named after the current time
  ]

  def "nu-complete rqctl backup list tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl backup list output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl backup list progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl backup list log_format" [] {
    [ "text" "json" ]
  }

  # List the backups in a directory, oldest first
  export extern "rqctl backup list" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup list tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl backup list output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl backup list progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl backup list log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    place: directory          # Directory, or a URL like `s3://BUCKET/PREFIX/`
  ]

  def "nu-complete rqctl backup show tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl backup show output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl backup show progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl backup show log_format" [] {
    [ "text" "json" ]
  }

  # Show a backup's metadata
  export extern "rqctl backup show" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup show tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl backup show output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl backup show progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl backup show log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    copy: path                # Backup file or URL, or a directory to use its newest backup
  ]

  def "nu-complete rqctl backup verify tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl backup verify output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl backup verify progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl backup verify log_format" [] {
    [ "text" "json" ]
  }

  # Check a backup's checksum and integrity; exits with code 8 if it is damaged
  export extern "rqctl backup verify" [
    --sample: string          # Verify this many randomly chosen backups of a directory instead of the newest
    --all                     # Verify every backup of a directory, and report those that are missing
    --fail-older-than: string # Exit with code 8 if the backup, or a directory's newest, is older than this, like 26h
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup verify tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl backup verify output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl backup verify progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl backup verify log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    copy: path                # Backup file or URL, or a directory to use its newest backup
  ]

  def "nu-complete rqctl backup prune tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl backup prune output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl backup prune progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl backup prune log_format" [] {
    [ "text" "json" ]
  }

  # Remove old backups according to retention rules
  export extern "rqctl backup prune" [
    --keep-last: string       # Keep this many of the newest backups
    --keep-hourly: string     # Keep one backup per hour, for this many hours that have backups
    --keep-daily: string      # Keep one backup per day, for this many days that have backups
    --keep-weekly: string     # Keep one backup per week, for this many weeks that have backups
    --keep-monthly: string    # Keep one backup per month, for this many months that have backups
    --keep-yearly: string     # Keep one backup per year, for this many years that have backups
    --keep-within: string     # Keep all backups from this long before the newest one, like 90min, 36h, 7d or 6mo
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup prune tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl backup prune output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl backup prune progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl backup prune log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    place: directory          # Directory, or a URL like `s3://BUCKET/PREFIX/`
  ]

  def "nu-complete rqctl backup pin tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl backup pin output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl backup pin progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl backup pin log_format" [] {
    [ "text" "json" ]
  }

  # Protect a backup from pruning, by rqctl and by automatic backups
  export extern "rqctl backup pin" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup pin tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl backup pin output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl backup pin progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl backup pin log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    copy: path                # Backup file or URL, or a directory to use its newest backup
  ]

  def "nu-complete rqctl backup unpin tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl backup unpin output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl backup unpin progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl backup unpin log_format" [] {
    [ "text" "json" ]
  }

  # Let a pinned backup be pruned again
  export extern "rqctl backup unpin" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup unpin tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl backup unpin output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl backup unpin progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl backup unpin log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    copy: path                # Backup file or URL, or a directory to use its newest backup
  ]

  def "nu-complete rqctl backup drill tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl backup drill output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl backup drill progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl backup drill log_format" [] {
    [ "text" "json" ]
  }

  # Test a restore in a temporary node; exits with code 8 if a check fails
  export extern "rqctl backup drill" [
    --at: string              # Use the newest backup or restore point at or before this time, as for `restore run`
    --check: path             # File of queries that must each return one true value, like SELECT count(*) > 1000 FROM users;
    --fail-older-than: string # Exit with code 8 if the backup or restore point is older than this, like 26h
    --extensions-path: path   # SQLite extensions for the temporary node, as for rqd -extensions-path
    --rqd: path               # Path of rqd [default: next to this program, or in PATH]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup drill tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl backup drill output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl backup drill progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl backup drill log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    source: path              # Backup or archive, as for `restore run`, or a directory to use its newest backup
  ]

  def "nu-complete rqctl backup keygen tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl backup keygen output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl backup keygen progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl backup keygen log_format" [] {
    [ "text" "json" ]
  }

  # Create a key pair for encrypted backups and archives, and print the public key
  export extern "rqctl backup keygen" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup keygen tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl backup keygen output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl backup keygen progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl backup keygen log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    file: path                # New file for the private key
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl backup help" [
  ]

  # Back up the database to a file, a directory or an object store
  export extern "rqctl backup help create" [
  ]

  # List the backups in a directory, oldest first
  export extern "rqctl backup help list" [
  ]

  # Show a backup's metadata
  export extern "rqctl backup help show" [
  ]

  # Check a backup's checksum and integrity; exits with code 8 if it is damaged
  export extern "rqctl backup help verify" [
  ]

  # Remove old backups according to retention rules
  export extern "rqctl backup help prune" [
  ]

  # Protect a backup from pruning, by rqctl and by automatic backups
  export extern "rqctl backup help pin" [
  ]

  # Let a pinned backup be pruned again
  export extern "rqctl backup help unpin" [
  ]

  # Test a restore in a temporary node; exits with code 8 if a check fails
  export extern "rqctl backup help drill" [
  ]

  # Create a key pair for encrypted backups and archives, and print the public key
  export extern "rqctl backup help keygen" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl backup help help" [
  ]

  def "nu-complete rqctl archive tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl archive output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl archive progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl archive log_format" [] {
    [ "text" "json" ]
  }

  # Manage the continuous archive for point-in-time recovery, or archive a plain SQLite file
  export extern "rqctl archive" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl archive output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl archive progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl archive log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl archive show tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl archive show output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl archive show progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl archive show log_format" [] {
    [ "text" "json" ]
  }

  # Show the archive's time range, timelines, size, holds and last restore test
  export extern "rqctl archive show" [
    --at: string              # Instead, show the restore point that each database has for this time
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive show tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl archive show output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl archive show progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl archive show log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    url?: directory           # Archive location: a directory, or a URL like `s3://BUCKET/PREFIX`. An encrypted archive is read with --identity [default: the cluster's archive, or the profile's store]
  ]

  def "nu-complete rqctl archive points tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl archive points output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl archive points progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl archive points log_format" [] {
    [ "text" "json" ]
  }

  # List restore points, oldest first
  export extern "rqctl archive points" [
    --at: string              # Last restore point to list: a time like 2026-11-20T10:00Z or "10m ago", a Raft index, an ID like tx5012, or a hold
    --limit: string           # Maximum number of restore points to list
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive points tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl archive points output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl archive points progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl archive points log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    url?: directory           # Archive location: a directory, or a URL like `s3://BUCKET/PREFIX`. An encrypted archive is read with --identity [default: the cluster's archive, or the profile's store]
  ]

  def "nu-complete rqctl archive find tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl archive find output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl archive find progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl archive find log_format" [] {
    [ "text" "json" ]
  }

  # Find the last restore point at which a query is true, such as the one before a mistake
  export extern "rqctl archive find" [
    --until: string           # Query that was true before the mistake, like SELECT count(*) > 0 FROM users
    --at: string              # Last restore point to search: a time, a Raft index, an ID like tx5012, or a hold
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive find tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl archive find output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl archive find progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl archive find log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    url?: directory           # Archive location: a directory, or a URL like `s3://BUCKET/PREFIX`. An encrypted archive is read with --identity [default: the cluster's archive, or the profile's store]
  ]

  def "nu-complete rqctl archive verify tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl archive verify output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl archive verify progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl archive verify log_format" [] {
    [ "text" "json" ]
  }

  # Read all files and report what cannot be restored; exits with code 8 if anything is missing or damaged
  export extern "rqctl archive verify" [
    --quick                   # Read only the end of each file, which detects missing and truncated files
    --at: string              # Instead, restore each database as of this time in the temporary directory, and check its integrity
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive verify tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl archive verify output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl archive verify progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl archive verify log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    url?: directory           # Archive location: a directory, or a URL like `s3://BUCKET/PREFIX`. An encrypted archive is read with --identity [default: the cluster's archive, or the profile's store]
  ]

  def "nu-complete rqctl archive prune tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl archive prune output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl archive prune progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl archive prune log_format" [] {
    [ "text" "json" ]
  }

  # Remove restore points past their retention; the archiving node does this automatically
  export extern "rqctl archive prune" [
    --keep: string            # Retention for all restore points, for level 2, and for level 3 and snapshots, like 1d,7d,30d
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive prune tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl archive prune output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl archive prune progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl archive prune log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    url?: directory           # Archive location: a directory, or a URL like `s3://BUCKET/PREFIX`. An encrypted archive is read with --identity [default: the cluster's archive, or the profile's store]
  ]

  def "nu-complete rqctl archive hold tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl archive hold output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl archive hold progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl archive hold log_format" [] {
    [ "text" "json" ]
  }

  # Protect one restore point, or all, from pruning
  export extern "rqctl archive hold" [
    --at: string              # Protect only this restore point: a time, a Raft index, an ID like tx5012, or a hold
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive hold tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl archive hold output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl archive hold progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl archive hold log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    url?: directory           # Archive location: a directory, or a URL like `s3://BUCKET/PREFIX`. An encrypted archive is read with --identity [default: the cluster's archive, or the profile's store]
    name: string@"nu-complete rqctl profile"              # Name for the hold
  ]

  def "nu-complete rqctl archive unhold tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl archive unhold output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl archive unhold progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl archive unhold log_format" [] {
    [ "text" "json" ]
  }

  # Remove a hold
  export extern "rqctl archive unhold" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive unhold tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl archive unhold output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl archive unhold progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl archive unhold log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    url?: directory           # Archive location: a directory, or a URL like `s3://BUCKET/PREFIX`. An encrypted archive is read with --identity [default: the cluster's archive, or the profile's store]
    name: string@"nu-complete rqctl profile"              # Name of the hold
  ]

  def "nu-complete rqctl archive release tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl archive release output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl archive release progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl archive release log_format" [] {
    [ "text" "json" ]
  }

  # Allow another cluster or file to continue the archive; restore a lost database before you do this
  export extern "rqctl archive release" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive release tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl archive release output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl archive release progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl archive release log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    url?: directory           # Archive location: a directory, or a URL like `s3://BUCKET/PREFIX`. An encrypted archive is read with --identity [default: the cluster's archive, or the profile's store]
  ]

  def "nu-complete rqctl archive serve tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl archive serve output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl archive serve progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl archive serve log_format" [] {
    [ "text" "json" ]
  }

  # Query a restore point without restoring it, until Ctrl-C
  export extern "rqctl archive serve" [
    --at: string              # Restore point to serve: a time like 2026-11-20T10:00Z or "10m ago", a Raft index, an ID like tx5012, or a hold
    --listen: string          # Address to listen on. Clients need the password that is printed, or that --password-file or `RQ_PASSWORD` supplies
    --rqd: path               # Path of rqd [default: next to this program, or in PATH]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive serve tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl archive serve output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl archive serve progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl archive serve log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    url?: directory           # Archive location: a directory, or a URL like `s3://BUCKET/PREFIX`. An encrypted archive is read with --identity [default: the cluster's archive, or the profile's store]
  ]

  def "nu-complete rqctl archive watch if_stale" [] {
    [ "warn" "restore" "fail" ]
  }

  def "nu-complete rqctl archive watch tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl archive watch output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl archive watch progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl archive watch log_format" [] {
    [ "text" "json" ]
  }

  # Continuously archive a SQLite file, or all below a directory, while other programs write them
  export extern "rqctl archive watch" [
    --pattern: string         # Archive only the databases that match, like `*.db` or `tenants/**/main.db`; may be repeated
    --skip-link: string       # Accept that the databases behind the symbolic links that match are not archived; may be repeated
    --skip-file: string       # Accept that the files that match are not archived, such as an encrypted database; may be repeated
    --restore                 # First restore every database that is archived but missing
    --if-stale: string@"nu-complete rqctl archive watch if_stale" # What to do at the start if the archive has commits that a database lacks, as on an old volume [default: restore if there is a command; otherwise archive only the other databases]
    --overlap                 # If another watcher is running on this volume, run the command at once, and archive when that watcher has exited
    --enable-wal              # Switch databases to WAL mode
    --metrics-addr: string    # Serve Prometheus metrics for each database at /metrics, without authentication
    --heartbeat-url: string   # Request this URL every minute while all is well [default: `RQ_HEARTBEAT_URL`, which keeps it out of ps]
    --encrypt-to: string      # Encrypt to this age public key, or to the keys in this file; may be repeated. Requires --identity [default: the profile's recipients]
    --no-encrypt              # Archive in plain text, although the profile has recipients
    --once                    # Archive the changes since the last run and exit, without pruning or restore tests
    --interval: string        # Interval between restore points while the database changes
    --levels: string          # Intervals between level 2 files, level 3 files, and snapshots
    --keep: string            # Retention for all restore points, for level 2, and for level 3 and snapshots
    --proof-interval: string  # Interval between restore tests, which restore and check the newest restore point
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive watch tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl archive watch output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl archive watch progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl archive watch log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    path: path                # Database file or directory. Applications need WAL mode, and a busy timeout because checkpoints lock briefly
    url: directory            # Archive location: a directory, or a URL like `s3://BUCKET/PREFIX`
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl archive help" [
  ]

  # Show the archive's time range, timelines, size, holds and last restore test
  export extern "rqctl archive help show" [
  ]

  # List restore points, oldest first
  export extern "rqctl archive help points" [
  ]

  # Find the last restore point at which a query is true, such as the one before a mistake
  export extern "rqctl archive help find" [
  ]

  # Read all files and report what cannot be restored; exits with code 8 if anything is missing or damaged
  export extern "rqctl archive help verify" [
  ]

  # Remove restore points past their retention; the archiving node does this automatically
  export extern "rqctl archive help prune" [
  ]

  # Protect one restore point, or all, from pruning
  export extern "rqctl archive help hold" [
  ]

  # Remove a hold
  export extern "rqctl archive help unhold" [
  ]

  # Allow another cluster or file to continue the archive; restore a lost database before you do this
  export extern "rqctl archive help release" [
  ]

  # Query a restore point without restoring it, until Ctrl-C
  export extern "rqctl archive help serve" [
  ]

  # Continuously archive a SQLite file, or all below a directory, while other programs write them
  export extern "rqctl archive help watch" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl archive help help" [
  ]

  def "nu-complete rqctl store tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl store output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl store progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl store log_format" [] {
    [ "text" "json" ]
  }

  # Check an object store
  export extern "rqctl store" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl store tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl store output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl store progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl store log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl store check tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl store check output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl store check progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl store check log_format" [] {
    [ "text" "json" ]
  }

  # Try everything that backups and the archive need of a store
  export extern "rqctl store check" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl store check tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl store check output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl store check progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl store check log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    url?: directory           # Directory, or a URL like `s3://BUCKET/PREFIX?endpoint=URL` [default: the cluster's archive, or the profile's store]
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl store help" [
  ]

  # Try everything that backups and the archive need of a store
  export extern "rqctl store help check" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl store help help" [
  ]

  def "nu-complete rqctl restore tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl restore output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl restore progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl restore log_format" [] {
    [ "text" "json" ]
  }

  # Restore the database from a backup or an archive
  export extern "rqctl restore" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl restore tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl restore output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl restore progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl restore log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl restore plan fk" [] {
    [ "y" "yes" "t" "true" "on" "1" "n" "no" "f" "false" "off" "0" ]
  }

  def "nu-complete rqctl restore plan tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl restore plan output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl restore plan progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl restore plan log_format" [] {
    [ "text" "json" ]
  }

  # Show what a restore would change, without changing anything
  export extern "rqctl restore plan" [
    --at: string              # Use the newest backup or restore point at or before this time, like 2026-11-20T10:00Z or "10 minutes ago". For an archive, also a Raft index, an ID like tx5012, or the name of a hold
    --table: string           # Restore only this table, with its indexes and triggers, and leave the others alone; may be repeated
    --as: string              # Restore the table under this new name, without its triggers
    --to: path                # Restore into this new file instead of the cluster; an interrupted restore from an archive resumes. For the archives of a watched directory, the directory to restore all databases into
    --no-check                # Skip SQLite's integrity check of that file, the slowest step; the checksum is still checked
    --if-missing              # Do nothing if the file of --to exists, or if the cluster's database has data
    --if-backup-exists        # Exit with code 0 if the source is missing or empty; data that rq cannot read is an error
    --fk: string@"nu-complete rqctl restore plan fk" # Enforce foreign keys and run their actions, or with --fk=false neither [default: from the profile or RQ_FK; otherwise enforce them, but refuse a statement that could cascade, unless the nodes have -fk]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl restore plan tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl restore plan output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl restore plan progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl restore plan log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    source: path              # SQLite file or SQL dump (a path or URL, optionally compressed with gzip or zstd), a directory to use its newest backup, or an archive to use its newest restore point. Encrypted data is read with --identity
  ]

  def "nu-complete rqctl restore run fk" [] {
    [ "y" "yes" "t" "true" "on" "1" "n" "no" "f" "false" "off" "0" ]
  }

  def "nu-complete rqctl restore run tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl restore run output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl restore run progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl restore run log_format" [] {
    [ "text" "json" ]
  }

  # Replace the database on all nodes with a backup, or with a restore point (point-in-time recovery)
  export extern "rqctl restore run" [
    --at: string              # Use the newest backup or restore point at or before this time, like 2026-11-20T10:00Z or "10 minutes ago". For an archive, also a Raft index, an ID like tx5012, or the name of a hold
    --table: string           # Restore only this table, with its indexes and triggers, and leave the others alone; may be repeated
    --as: string              # Restore the table under this new name, without its triggers
    --to: path                # Restore into this new file instead of the cluster; an interrupted restore from an archive resumes. For the archives of a watched directory, the directory to restore all databases into
    --no-check                # Skip SQLite's integrity check of that file, the slowest step; the checksum is still checked
    --if-missing              # Do nothing if the file of --to exists, or if the cluster's database has data
    --if-backup-exists        # Exit with code 0 if the source is missing or empty; data that rq cannot read is an error
    --fk: string@"nu-complete rqctl restore run fk" # Enforce foreign keys and run their actions, or with --fk=false neither [default: from the profile or RQ_FK; otherwise enforce them, but refuse a statement that could cascade, unless the nodes have -fk]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl restore run tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl restore run output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl restore run progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl restore run log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    source: path              # SQLite file or SQL dump (a path or URL, optionally compressed with gzip or zstd), a directory to use its newest backup, or an archive to use its newest restore point. Encrypted data is read with --identity
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl restore help" [
  ]

  # Show what a restore would change, without changing anything
  export extern "rqctl restore help plan" [
  ]

  # Replace the database on all nodes with a backup, or with a restore point (point-in-time recovery)
  export extern "rqctl restore help run" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl restore help help" [
  ]

  def "nu-complete rqctl boot tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl boot output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl boot progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl boot log_format" [] {
    [ "text" "json" ]
  }

  # Initialize a single-node cluster from a SQLite file
  export extern "rqctl boot" [
    --at: string              # Use the newest backup or restore point at or before this time, as for `restore run`
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl boot tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl boot output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl boot progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl boot log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    file: path                # SQLite file or SQL dump (a path or URL, optionally compressed with gzip or zstd), a directory to use its newest backup, or an archive to use its newest restore point
  ]

  def "nu-complete rqctl load fk" [] {
    [ "y" "yes" "t" "true" "on" "1" "n" "no" "f" "false" "off" "0" ]
  }

  def "nu-complete rqctl load format" [] {
    [ "csv" "tsv" "ndjson" ]
  }

  def "nu-complete rqctl load decimal" [] {
    [ "point" "comma" ]
  }

  def "nu-complete rqctl load existing" [] {
    [ "skip" "update" ]
  }

  def "nu-complete rqctl load tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl load output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl load progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl load log_format" [] {
    [ "text" "json" ]
  }

  # Replace the database with a SQLite file, run a SQL script, or import rows into a table
  export extern "rqctl load" [
    --table: string           # Insert the file's rows into this table
    --fk: string@"nu-complete rqctl load fk" # Enforce foreign keys and run their actions, or with --fk=false neither [default: from the profile or RQ_FK; otherwise enforce them, but refuse a statement that could cascade, unless the nodes have -fk]
    --format: string@"nu-complete rqctl load format" # File format [default: detected from the name and content]
    --separator: string       # Field delimiter: one character, or tab [default: auto-detect]
    --delimiter: string       # Field delimiter: one character, or tab [default: auto-detect]
    --encoding: string        # Character encoding, like windows-1252 [default: from the byte-order mark, or UTF-8]
    --decimal: string@"nu-complete rqctl load decimal" # Decimal separator, for files in which it is ambiguous
    --date-format: string     # Pattern of the values for date and time columns, as in %d/%m/%Y; excel for serial numbers, or keep to store the text; may be repeated
    --null: string            # Text that means NULL [default: an empty value; \N in TSV]
    --header: string          # Line number of the header, if other lines precede it
    --no-header               # The file has no header row
    --columns: string         # Target columns in file order, instead of the header's names; - skips a column
    --type: string            # Type of a column, instead of the inferred one, as in zip=TEXT; may be repeated
    --json-key: string        # Key under which a JSON object holds the array of rows; empty if the object is one row [default: auto-detect]
    --no-exact                # Read an export of the console or rqsh --exact like any other file, whose strings may be numbers or dates
    --keep-spaces             # Keep spaces after delimiters, even if the header has them too
    --trim                    # Trim whitespace around values
    --ragged                  # Accept rows with fewer or more values than the header
    --mixed                   # Allow other text in numeric, date and boolean columns, and whole numbers that their column rounds
    --keep-empty              # Insert rows without any value instead of skipping them
    --skip-empty              # Skip rows without any value, even in a file with one column
    --create                  # Create the table if it does not exist, inferring its columns from the file
    --existing: string@"nu-complete rqctl load existing" # What to do with a row whose primary key or unique value already exists [default: reject it]
    --rejects: path           # Write rejected rows to this file, with the reason, and insert the others
    --skip-rows: string       # Skip this many rows, to resume an interrupted load
    --batch: string           # Number of rows per request [default: 1000, or as many as the node inserts in 50 ms]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl load tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl load output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl load progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl load log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    file: path                # SQLite file, SQL script, or CSV, TSV or JSON rows (with --table): a path, a URL, or - for standard input, optionally compressed with gzip or zstd
  ]

  def "nu-complete rqctl recover tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl recover output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl recover progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl recover log_format" [] {
    [ "text" "json" ]
  }

  # Recover from a lost quorum, a log entry that fails, or diverged databases
  export extern "rqctl recover" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl recover tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl recover output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl recover progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl recover log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl recover inspect tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl recover inspect output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl recover inspect progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl recover inspect log_format" [] {
    [ "text" "json" ]
  }

  # Compare data directories, and choose the best one to recover from
  export extern "rqctl recover inspect" [
    --backups: directory      # Directory or URL of backups to compare with [default: the profile's store]
    --rqd: path               # Path of rqd, which reads the data directories [default: next to this program, or in PATH]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl recover inspect tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl recover inspect output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl recover inspect progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl recover inspect log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    ...directories: directory # Data directories, copied to this machine if necessary; they are not modified
  ]

  def "nu-complete rqctl recover run tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl recover run output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl recover run progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl recover run log_format" [] {
    [ "text" "json" ]
  }

  # Turn a stopped node into a new single-node cluster, after most voters are permanently lost
  export extern "rqctl recover run" [
    --data-dir: directory     # Data directory of the node to recover from
    --raft-addr: string       # New internode address of the node, if it has changed
    --copy-to: directory      # Where to copy the data directory before changing it [default: DIR.before-recovery]
    --no-copy                 # Do not copy the data directory first
    --backups: directory      # Directory or URL of backups to compare with [default: the profile's store]
    --rqd: path               # Path of rqd, which reads the data directories [default: next to this program, or in PATH]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl recover run tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl recover run output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl recover run progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl recover run log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl recover skip tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl recover skip output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl recover skip progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl recover skip log_format" [] {
    [ "text" "json" ]
  }

  # Skip the log entry at which the running nodes have stopped
  export extern "rqctl recover skip" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl recover skip tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl recover skip output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl recover skip progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl recover skip log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    index: string             # Index of the entry, as `rqctl status` shows it
  ]

  def "nu-complete rqctl recover apply tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl recover apply output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl recover apply progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl recover apply log_format" [] {
    [ "text" "json" ]
  }

  # Run the log entry of another SQLite version at which the running nodes have stopped
  export extern "rqctl recover apply" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl recover apply tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl recover apply output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl recover apply progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl recover apply log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    index: string             # Index of the entry, as `rqctl status` shows it
  ]

  def "nu-complete rqctl recover repair tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl recover repair output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl recover repair progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl recover repair log_format" [] {
    [ "text" "json" ]
  }

  # Give all members the database of one node, if no database has a majority
  export extern "rqctl recover repair" [
    --from: string            # Node whose database is kept
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl recover repair tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl recover repair output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl recover repair progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl recover repair log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl recover void tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl recover void output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl recover void progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl recover void log_format" [] {
    [ "text" "json" ]
  }

  # Skip a log entry in the data directory of a stopped node
  export extern "rqctl recover void" [
    --data-dir: directory     # Data directory of the stopped node
    --entry: string           # Entry to skip [default: the first unapplied entry]
    --rqd: path               # Path of rqd, which reads the data directories [default: next to this program, or in PATH]
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl recover void tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl recover void output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl recover void progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl recover void log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl recover help" [
  ]

  # Compare data directories, and choose the best one to recover from
  export extern "rqctl recover help inspect" [
  ]

  # Turn a stopped node into a new single-node cluster, after most voters are permanently lost
  export extern "rqctl recover help run" [
  ]

  # Skip the log entry at which the running nodes have stopped
  export extern "rqctl recover help skip" [
  ]

  # Run the log entry of another SQLite version at which the running nodes have stopped
  export extern "rqctl recover help apply" [
  ]

  # Give all members the database of one node, if no database has a majority
  export extern "rqctl recover help repair" [
  ]

  # Skip a log entry in the data directory of a stopped node
  export extern "rqctl recover help void" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl recover help help" [
  ]

  def "nu-complete rqctl bench question" [] {
    [ "check" ]
  }

  def "nu-complete rqctl bench workload" [] {
    [ "insert" "read" "mixed" "tpcb" ]
  }

  def "nu-complete rqctl bench level" [] {
    [ "none" "weak" "linearizable" "strong" "auto" ]
  }

  def "nu-complete rqctl bench figure" [] {
    [ "per-second" "p50" "p90" "p99" "p99.9" "p99.99" "longest" ]
  }

  def "nu-complete rqctl bench tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl bench output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl bench progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl bench log_format" [] {
    [ "text" "json" ]
  }

  # Measure throughput and latency
  export extern "rqctl bench" [
    --connections(-c): string # Number of connections, spread over all hosts in --host
    --rate: string            # Send this many requests per second, even if the server falls behind; latency is measured from the scheduled time
    --duration: string        # How long to measure
    --warmup: string          # How long to send requests before measuring; may be 0
    --threads: string         # Number of sender threads, for servers that outpace one
    --workload: string@"nu-complete rqctl bench workload" # Built-in workload; it uses its own table, which is dropped at the end
    --scale: string           # Size of the tpcb workload: the number of branches, each with 10 tellers and 100,000 accounts [default: 1]
    --keep                    # Keep the workload's table
    --file(-f): path          # SQL script to send; repeat the flag to mix scripts by weight [default weight: 1]
    --level: string@"nu-complete rqctl bench level" # Read consistency level for scripts that do not set one
    --batch: string           # Repeat the script this many times in each request, with new values each time
    --transaction             # Run each request as one transaction
    --queue                   # Use queued writes, which the node commits in batches; latency includes the commit
    --hrana                   # Send the requests in libSQL's remote protocol (Hrana) instead of to /db/*
    --interactive             # Run each script as an interactive transaction, with one round trip for each statement, BEGIN and COMMIT
    --concurrent              # Begin each transaction with BEGIN CONCURRENT; a conflict counts as refused. Implies --interactive
    --pause: string           # Wait this long after each statement of a script, as an application does. Implies --interactive
    --compare: path           # Baseline to compare with: an earlier result from -o json
    --figure: string@"nu-complete rqctl bench figure" # Metric that must not regress
    --tolerance: string       # Allowed regression, in percent
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl bench tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl bench output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl bench progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl bench log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    question?: string@"nu-complete rqctl bench question" # Run a predefined check instead of a benchmark
  ]

  def "nu-complete rqctl tls tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl tls output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl tls progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl tls log_format" [] {
    [ "text" "json" ]
  }

  # Inspect, issue and renew TLS certificates
  export extern "rqctl tls" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl tls tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl tls output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl tls progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl tls log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl tls show tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl tls show output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl tls show progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl tls show log_format" [] {
    [ "text" "json" ]
  }

  # Show each member's HTTP API certificates; exits with code 8 if one has expired or expires soon
  export extern "rqctl tls show" [
    --min-days: string        # Minimum remaining validity in days; 0 checks only that it has not expired
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl tls show tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl tls show output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl tls show progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl tls show log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl tls create-ca tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl tls create-ca output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl tls create-ca progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl tls create-ca log_format" [] {
    [ "text" "json" ]
  }

  # Create a certificate authority (CA): ca.pem and ca.key
  export extern "rqctl tls create-ca" [
    --dir: directory          # Directory for the files; created if it does not exist
    --name: string            # Common name of the CA
    --days: string            # Validity in days
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl tls create-ca tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl tls create-ca output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl tls create-ca progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl tls create-ca log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl tls issue tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl tls issue output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl tls issue progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl tls issue log_format" [] {
    [ "text" "json" ]
  }

  # Issue a certificate with a new key: NAME.pem and NAME.key
  export extern "rqctl tls issue" [
    --name: string            # Common name, and name of the files [default: the first HOST]
    --dir: directory          # Directory with ca.pem and ca.key
    --days: string            # Validity in days; it ends no later than that of the CA
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl tls issue tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl tls issue output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl tls issue progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl tls issue log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    ...names: string          # Host names and IP addresses that the certificate is valid for
  ]

  def "nu-complete rqctl tls renew tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl tls renew output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl tls renew progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl tls renew log_format" [] {
    [ "text" "json" ]
  }

  # Replace certificates with new ones for the same names
  export extern "rqctl tls renew" [
    --new-key                 # Replace the keys too
    --dir: directory          # Directory with ca.pem and ca.key
    --days: string            # Validity in days; it ends no later than that of the CA
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl tls renew tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl tls renew output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl tls renew progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl tls renew log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    ...files: path            # Certificates to renew [default: all in --dir and in its host directories]
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl tls help" [
  ]

  # Show each member's HTTP API certificates; exits with code 8 if one has expired or expires soon
  export extern "rqctl tls help show" [
  ]

  # Create a certificate authority (CA): ca.pem and ca.key
  export extern "rqctl tls help create-ca" [
  ]

  # Issue a certificate with a new key: NAME.pem and NAME.key
  export extern "rqctl tls help issue" [
  ]

  # Replace certificates with new ones for the same names
  export extern "rqctl tls help renew" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl tls help help" [
  ]

  def "nu-complete rqctl user tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl user output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl user progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl user log_format" [] {
    [ "text" "json" ]
  }

  # Edit the users, passwords and permissions in a users file
  export extern "rqctl user" [
    --file: path              # The users file that rqd -auth names
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl user tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl user output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl user progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl user log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl user list tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl user list output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl user list progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl user list log_format" [] {
    [ "text" "json" ]
  }

  # List the users and their permissions
  export extern "rqctl user list" [
    --file: path              # The users file that rqd -auth names
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl user list tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl user list output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl user list progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl user list log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl user add grant" [] {
    [ "all" "join" "join-read-only" "join-read-replica" "remove" "execute" "query" "status" "ready" "backup" "load" "snapshot" "leader-ops" "ui" "mount" "app" "mount-read-only" "promote" "demote" "optimize" "cdc-hwm-update" ]
  }

  def "nu-complete rqctl user add tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl user add output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl user add progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl user add log_format" [] {
    [ "text" "json" ]
  }

  # Add a user, creating the file if it does not exist
  export extern "rqctl user add" [
    --grant: string@"nu-complete rqctl user add grant" # Permissions, or grants such as select:TABLE and update:TABLE.COLUMN, separated by commas
    --generate                # Generate a random password and print it, instead of prompting
    --password-from: path     # Read the password from the first line of a file, or from standard input with -
    --file: path              # The users file that rqd -auth names
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl user add tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl user add output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl user add progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl user add log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # User name; * stands for everyone and has no password
  ]

  def "nu-complete rqctl user set grant" [] {
    [ "all" "join" "join-read-only" "join-read-replica" "remove" "execute" "query" "status" "ready" "backup" "load" "snapshot" "leader-ops" "ui" "mount" "app" "mount-read-only" "promote" "demote" "optimize" "cdc-hwm-update" ]
  }

  def "nu-complete rqctl user set tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl user set output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl user set progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl user set log_format" [] {
    [ "text" "json" ]
  }

  # Make a user match a password and permissions, adding it if it is missing
  export extern "rqctl user set" [
    --grant: string@"nu-complete rqctl user set grant" # All permissions and grants of the user, separated by commas [default: unchanged]
    --generate                # Generate a random password and print it, instead of prompting
    --password-from: path     # Read the password from the first line of a file, or from standard input with -
    --file: path              # The users file that rqd -auth names
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl user set tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl user set output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl user set progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl user set log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # User name; * stands for everyone and has no password
  ]

  def "nu-complete rqctl user remove tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl user remove output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl user remove progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl user remove log_format" [] {
    [ "text" "json" ]
  }

  # Remove a user
  export extern "rqctl user remove" [
    --if-exists               # Succeed without a change if the file has no such user
    --file: path              # The users file that rqd -auth names
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl user remove tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl user remove output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl user remove progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl user remove log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # User name
  ]

  def "nu-complete rqctl user passwd tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl user passwd output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl user passwd progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl user passwd log_format" [] {
    [ "text" "json" ]
  }

  # Change a user's password
  export extern "rqctl user passwd" [
    --generate                # Generate a random password and print it, instead of prompting
    --password-from: path     # Read the password from the first line of a file, or from standard input with -
    --file: path              # The users file that rqd -auth names
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl user passwd tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl user passwd output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl user passwd progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl user passwd log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # User name
  ]

  def "nu-complete rqctl user grant permissions" [] {
    [ "all" "join" "join-read-only" "join-read-replica" "remove" "execute" "query" "status" "ready" "backup" "load" "snapshot" "leader-ops" "ui" "mount" "app" "mount-read-only" "promote" "demote" "optimize" "cdc-hwm-update" ]
  }

  def "nu-complete rqctl user grant tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl user grant output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl user grant progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl user grant log_format" [] {
    [ "text" "json" ]
  }

  # Give permissions to a user
  export extern "rqctl user grant" [
    --file: path              # The users file that rqd -auth names
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl user grant tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl user grant output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl user grant progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl user grant log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # User name
    ...permissions: string@"nu-complete rqctl user grant permissions" # Permissions, separated by commas or spaces; app:NAME is for one application, and select:TABLE for one table
  ]

  def "nu-complete rqctl user revoke permissions" [] {
    [ "all" "join" "join-read-only" "join-read-replica" "remove" "execute" "query" "status" "ready" "backup" "load" "snapshot" "leader-ops" "ui" "mount" "app" "mount-read-only" "promote" "demote" "optimize" "cdc-hwm-update" ]
  }

  def "nu-complete rqctl user revoke tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl user revoke output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl user revoke progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl user revoke log_format" [] {
    [ "text" "json" ]
  }

  # Take permissions from a user
  export extern "rqctl user revoke" [
    --file: path              # The users file that rqd -auth names
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl user revoke tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl user revoke output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl user revoke progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl user revoke log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # User name
    ...permissions: string@"nu-complete rqctl user revoke permissions" # Permissions, separated by commas or spaces; app:NAME is for one application, and select:TABLE for one table
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl user help" [
  ]

  # List the users and their permissions
  export extern "rqctl user help list" [
  ]

  # Add a user, creating the file if it does not exist
  export extern "rqctl user help add" [
  ]

  # Make a user match a password and permissions, adding it if it is missing
  export extern "rqctl user help set" [
  ]

  # Remove a user
  export extern "rqctl user help remove" [
  ]

  # Change a user's password
  export extern "rqctl user help passwd" [
  ]

  # Give permissions to a user
  export extern "rqctl user help grant" [
  ]

  # Take permissions from a user
  export extern "rqctl user help revoke" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl user help help" [
  ]

  def "nu-complete rqctl diag tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl diag output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl diag progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl diag log_format" [] {
    [ "text" "json" ]
  }

  # Collect diagnostics for troubleshooting
  export extern "rqctl diag" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl diag tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl diag output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl diag progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl diag log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl diag bundle tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl diag bundle output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl diag bundle progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl diag bundle log_format" [] {
    [ "text" "json" ]
  }

  # Collect all members' diagnostics in one file, without user data or secrets
  export extern "rqctl diag bundle" [
    --force                   # Overwrite an existing file
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl diag bundle tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl diag bundle output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl diag bundle progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl diag bundle log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    file: path                # Output file, or - for standard output
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl diag help" [
  ]

  # Collect all members' diagnostics in one file, without user data or secrets
  export extern "rqctl diag help bundle" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl diag help help" [
  ]

  def "nu-complete rqctl runbook name" [] {
    [ "lost-node" "lost-quorum" "lost-quorum-containers" "lost-cluster" "lost-key" "damaged-file" "roll-back" "full-disk" "split-network" "two-clusters" "app-down" "stuck-mount" "after-an-incident" "upgrade" "app-upgrade" "certificates" "new-cluster" "from-rqlite" "from-sqlite" "from-litestream" ]
  }

  def "nu-complete rqctl runbook tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl runbook output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl runbook progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl runbook log_format" [] {
    [ "text" "json" ]
  }

  # Show a step-by-step procedure for an emergency or for planned work
  export extern "rqctl runbook" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl runbook tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl runbook output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl runbook progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl runbook log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name?: string@"nu-complete rqctl runbook name" # Runbook to show [default: list them]
  ]

  def "nu-complete rqctl manual words" [] {
    [ "install" "tutorial" "connecting" "transactions" "consistency" "sql" "shell" "schema" "large-tables" "rows" "production" "configuration" "proxies" "security" "backups" "archive" "encryption" "monitoring" "operation" "console" "nodes" "databases" "troubleshooting" "recovery" "history" "diff" "mount" "apps" "compose" "hosting" "watch" "kubernetes" "discovery" "changes" "multi-region" "local-reads" "differences" "http-api" "hrana" "rqctl" "limits" "stores" "architecture" "performance" "changelog" ]
  }

  def "nu-complete rqctl manual tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl manual output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl manual progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl manual log_format" [] {
    [ "text" "json" ]
  }

  # Read or search the manual
  export extern "rqctl manual" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl manual tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl manual output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl manual progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl manual log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    ...words: string@"nu-complete rqctl manual words" # Page to show, or words to search for [default: list the pages]
  ]

  def "nu-complete rqctl profile tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl profile output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl profile progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl profile log_format" [] {
    [ "text" "json" ]
  }

  # Manage named connection settings
  export extern "rqctl profile" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl profile tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl profile output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl profile progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl profile log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl profile list tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl profile list output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl profile list progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl profile list log_format" [] {
    [ "text" "json" ]
  }

  # List the profiles
  export extern "rqctl profile list" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl profile list tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl profile list output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl profile list progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl profile list log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl profile set level" [] {
    [ "none" "weak" "linearizable" "strong" "auto" ]
  }

  def "nu-complete rqctl profile set fk" [] {
    [ "y" "yes" "t" "true" "on" "1" "n" "no" "f" "false" "off" "0" ]
  }

  def "nu-complete rqctl profile set tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl profile set output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl profile set progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl profile set log_format" [] {
    [ "text" "json" ]
  }

  # Save the connection flags and --identity of this command line as a profile
  export extern "rqctl profile set" [
    --level: string@"nu-complete rqctl profile set level" # Initial read consistency level in rqsh
    --production              # Mark it as production: rqsh shows that in its prompt, and asks for the profile name before destructive statements
    --fk: string@"nu-complete rqctl profile set fk" # Enforce foreign keys and run their actions, or with --fk=false neither [default: from the profile or RQ_FK; otherwise enforce them, but refuse a statement that could cascade, unless the nodes have -fk]
    --store: string           # Object store, like `s3://BUCKET/PREFIX?endpoint=URL`. Its parameters apply to all URLs in that bucket, and the archive commands use it when the cluster reports no archive
    --encrypt-to: string      # Encrypt backups to this age public key, or to the keys in this file; may be repeated
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl profile set tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl profile set output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl profile set progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl profile set log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Profile name
  ]

  def "nu-complete rqctl profile use tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl profile use output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl profile use progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl profile use log_format" [] {
    [ "text" "json" ]
  }

  # Make a profile the default when no host is given
  export extern "rqctl profile use" [
    --none                    # Clear the default profile
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl profile use tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl profile use output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl profile use progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl profile use log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name?: string             # Profile name
  ]

  def "nu-complete rqctl profile remove tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl profile remove output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl profile remove progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl profile remove log_format" [] {
    [ "text" "json" ]
  }

  # Remove a profile
  export extern "rqctl profile remove" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl profile remove tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl profile remove output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl profile remove progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl profile remove log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Profile name
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl profile help" [
  ]

  # List the profiles
  export extern "rqctl profile help list" [
  ]

  # Save the connection flags and --identity of this command line as a profile
  export extern "rqctl profile help set" [
  ]

  # Make a profile the default when no host is given
  export extern "rqctl profile help use" [
  ]

  # Remove a profile
  export extern "rqctl profile help remove" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl profile help help" [
  ]

  def "nu-complete rqctl auth tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl auth output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl auth progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl auth log_format" [] {
    [ "text" "json" ]
  }

  # Check a user's permissions, and save passwords in the keyring
  export extern "rqctl auth" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl auth tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl auth output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl auth progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl auth log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl auth check tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl auth check output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl auth check progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl auth check log_format" [] {
    [ "text" "json" ]
  }

  # Show which permissions the credentials have, without changing anything
  export extern "rqctl auth check" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl auth check tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl auth check output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl auth check progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl auth check log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl auth login tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl auth login output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl auth login progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl auth login log_format" [] {
    [ "text" "json" ]
  }

  # Check the password of --user, and save it in the desktop keyring for rqctl and rqsh
  export extern "rqctl auth login" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl auth login tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl auth login output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl auth login progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl auth login log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl auth logout tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl auth logout output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl auth logout progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl auth logout log_format" [] {
    [ "text" "json" ]
  }

  # Remove the password of --user from the keyring
  export extern "rqctl auth logout" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl auth logout tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl auth logout output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl auth logout progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl auth logout log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl auth help" [
  ]

  # Show which permissions the credentials have, without changing anything
  export extern "rqctl auth help check" [
  ]

  # Check the password of --user, and save it in the desktop keyring for rqctl and rqsh
  export extern "rqctl auth help login" [
  ]

  # Remove the password of --user from the keyring
  export extern "rqctl auth help logout" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl auth help help" [
  ]

  def "nu-complete rqctl version tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl version output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl version progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl version log_format" [] {
    [ "text" "json" ]
  }

  # Show the version of this program, and of a node if one is reachable
  export extern "rqctl version" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl version tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl version output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl version progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl version log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl completion shell" [] {
    [ "bash" "elvish" "fish" "nushell" "powershell" "zsh" ]
  }

  def "nu-complete rqctl completion tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqctl completion output" [] {
    [ "table" "json" "ndjson" "yaml" "name" ]
  }

  def "nu-complete rqctl completion progress" [] {
    [ "auto" "json" "none" ]
  }

  def "nu-complete rqctl completion log_format" [] {
    [ "text" "json" ]
  }

  # Print a shell completion script
  export extern "rqctl completion" [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl completion tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string@"nu-complete rqctl profile"         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Timeout for connecting to a host
    --timeout: string         # Timeout for a request, and for a store that makes no progress, like 90s or 2h [default: 2m; none for backups and restores]
    --identity: path          # File with the private keys for encrypted backups and archives
    --output(-o): string@"nu-complete rqctl completion output" # Output format
    --fields: string          # Show only these fields, like id,role; -o json lists them. Use dots for nested fields: manifest.bytes
    --quiet(-q)               # Print only data, warnings and errors
    --verbose(-v)             # Log each request with its status and duration
    --progress: string@"nu-complete rqctl completion progress" # How to show progress on standard error
    --log-format: string@"nu-complete rqctl completion log_format" # Format of messages on standard error
    --dry-run(-n)             # Check the command and show what it would change, without changing anything
    --exit-code               # With --dry-run or diff: exit with code 13 if something would change or differs, and 0 otherwise
    --yes(-y)                 # Answer yes to yes/no prompts
    --confirm: string         # Confirm a change that risks data or the quorum, with the name that the prompt asks for
    --help(-h)                # Print help (see more with '--help')
    shell: string@"nu-complete rqctl completion shell" # Shell to generate the script for
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl help" [
  ]

  # Show the leader, replication lag, problems, and what to do about them
  export extern "rqctl help status" [
  ]

  # Check whether the cluster is ready; exits with code 6 if not
  export extern "rqctl help health" [
  ]

  # Review a cluster for production: voters, security, backups, disks and settings
  export extern "rqctl help doctor" [
  ]

  # Show what happened during a period: the incidents, their causes, and the costliest statements
  export extern "rqctl help report" [
  ]

  # Start a local cluster with sample data, and open a SQL shell on it
  export extern "rqctl help demo" [
  ]

  # Kill a node of the running demo, as a crash would
  export extern "rqctl help demo kill" [
  ]

  # Start a stopped node of the running demo again
  export extern "rqctl help demo start" [
  ]

  # Show the database as an ordinary SQLite file, for unmodified applications
  export extern "rqctl help mount" [
  ]

  # Move the command of an exclusive mount to a standby
  export extern "rqctl help handover" [
  ]

  # Replicate an application's data directory, so that the application survives the loss of its host
  export extern "rqctl help app" [
  ]

  # Create an application's directory, empty or from existing files
  export extern "rqctl help app create" [
  ]

  # Apply a Compose project's edited files or new images, with a restore point
  export extern "rqctl help app deploy" [
  ]

  # Change the size limit of a directory, also while its application runs
  export extern "rqctl help app resize" [
  ]

  # Replace the patterns of the paths that stay on the host, while the application is stopped
  export extern "rqctl help app set-local" [
  ]

  # Write one consistent state of a directory to local files, also while its application runs
  export extern "rqctl help app export" [
  ]

  # Restore one application's directory, and restart that application
  export extern "rqctl help app restore" [
  ]

  # Stop an application and delete its directory
  export extern "rqctl help app remove" [
  ]

  # Run an application on its directory, or wait as a standby
  export extern "rqctl help app run" [
  ]

  # Make this machine a host: install and start "app run" as the systemd service rq-app@NAME
  export extern "rqctl help app enable" [
  ]

  # Hand an application over to a standby, and remove its systemd service from this machine
  export extern "rqctl help app disable" [
  ]

  # Run one command on the directory of a stopped application
  export extern "rqctl help app exec" [
  ]

  # List the applications, with their hosts and their space
  export extern "rqctl help app list" [
  ]

  # Move an application to a standby, and wait until it is healthy
  export extern "rqctl help app handover" [
  ]

  # Restart an application on its active host
  export extern "rqctl help app restart" [
  ]

  # Stop an application until "app start"; its hosts wait as standbys
  export extern "rqctl help app stop" [
  ]

  # Let a stopped or waiting application run
  export extern "rqctl help app start" [
  ]

  # Stop reporting an application that has no hosts; its data stays
  export extern "rqctl help app forget" [
  ]

  # Write the configuration, certificates and users of a secure cluster
  export extern "rqctl help init" [
  ]

  # List, add, remove, promote, drain and restart members
  export extern "rqctl help node" [
  ]

  # List the members of the cluster
  export extern "rqctl help node list" [
  ]

  # Show the details of a member
  export extern "rqctl help node show" [
  ]

  # Print the command that starts a new node, and wait until it has joined
  export extern "rqctl help node add" [
  ]

  # Make a read replica a voter, regardless of its flags
  export extern "rqctl help node promote" [
  ]

  # Make a voter a read replica, regardless of its flags
  export extern "rqctl help node demote" [
  ]

  # Prepare a node to be stopped: transfer leadership, and check that the others have a quorum
  export extern "rqctl help node drain" [
  ]

  # End a drain that --hold has recorded, without restarting the node
  export extern "rqctl help node resume" [
  ]

  # Restart or upgrade all members, one at a time (rolling restart)
  export extern "rqctl help node roll" [
  ]

  # Permanently remove (decommission) a member
  export extern "rqctl help node remove" [
  ]

  # Wait until a member reaches a state; exits with code 124 on timeout
  export extern "rqctl help node wait" [
  ]

  # Show the leader, or transfer leadership
  export extern "rqctl help leader" [
  ]

  # Show the leader
  export extern "rqctl help leader show" [
  ]

  # Transfer leadership to a specific node
  export extern "rqctl help leader transfer" [
  ]

  # Transfer leadership to the best candidate
  export extern "rqctl help leader stepdown" [
  ]

  # Make the database durable and truncate the Raft log
  export extern "rqctl help snapshot" [
  ]

  # Take a Raft snapshot on one node now
  export extern "rqctl help snapshot create" [
  ]

  # Remove the old snapshots of an rqlite node; rq keeps none
  export extern "rqctl help snapshot reap" [
  ]

  # List and abort open transactions
  export extern "rqctl help transaction" [
  ]

  # List the open transactions of all nodes, oldest first
  export extern "rqctl help transaction list" [
  ]

  # Roll back an open transaction, and release its write lock
  export extern "rqctl help transaction abort" [
  ]

  # Run a large UPDATE or DELETE in batches, so that other writes continue
  export extern "rqctl help batch" [
  ]

  # Return the free pages of the database to the file system, while other writes continue
  export extern "rqctl help shrink" [
  ]

  # List recent writes: who changed which rows, when, and with which statement
  export extern "rqctl help history" [
  ]

  # Show one write with its rows
  export extern "rqctl help history show" [
  ]

  # Permanently erase the writes up to a time from the history of all members
  export extern "rqctl help history forget" [
  ]

  # Revert wrong writes or a bad migration, and keep all later writes
  export extern "rqctl help undo" [
  ]

  # Compare the cluster, backups and restore points: the schema, and the rows of each table
  export extern "rqctl help diff" [
  ]

  # Run a migration on a temporary copy, and show what it would change and lose
  export extern "rqctl help rehearse" [
  ]

  # Watch the nodes, the slowest statements, running reads and open transactions on one live screen
  export extern "rqctl help top" [
  ]

  # Show statistics by statement, and list or cancel running queries
  export extern "rqctl help query" [
  ]

  # List the long-running reads and writes of all nodes, with their users and clients
  export extern "rqctl help query list" [
  ]

  # Cancel a read, or a write on all nodes; its client gets an error
  export extern "rqctl help query cancel" [
  ]

  # Show the statements that have taken most time on all nodes, grouped by their text without values
  export extern "rqctl help query stats" [
  ]

  # Send any request to the HTTP API
  export extern "rqctl help api" [
  ]

  # Create, list, verify and prune backups
  export extern "rqctl help backup" [
  ]

  # Back up the database to a file, a directory or an object store
  export extern "rqctl help backup create" [
  ]

  # List the backups in a directory, oldest first
  export extern "rqctl help backup list" [
  ]

  # Show a backup's metadata
  export extern "rqctl help backup show" [
  ]

  # Check a backup's checksum and integrity; exits with code 8 if it is damaged
  export extern "rqctl help backup verify" [
  ]

  # Remove old backups according to retention rules
  export extern "rqctl help backup prune" [
  ]

  # Protect a backup from pruning, by rqctl and by automatic backups
  export extern "rqctl help backup pin" [
  ]

  # Let a pinned backup be pruned again
  export extern "rqctl help backup unpin" [
  ]

  # Test a restore in a temporary node; exits with code 8 if a check fails
  export extern "rqctl help backup drill" [
  ]

  # Create a key pair for encrypted backups and archives, and print the public key
  export extern "rqctl help backup keygen" [
  ]

  # Manage the continuous archive for point-in-time recovery, or archive a plain SQLite file
  export extern "rqctl help archive" [
  ]

  # Show the archive's time range, timelines, size, holds and last restore test
  export extern "rqctl help archive show" [
  ]

  # List restore points, oldest first
  export extern "rqctl help archive points" [
  ]

  # Find the last restore point at which a query is true, such as the one before a mistake
  export extern "rqctl help archive find" [
  ]

  # Read all files and report what cannot be restored; exits with code 8 if anything is missing or damaged
  export extern "rqctl help archive verify" [
  ]

  # Remove restore points past their retention; the archiving node does this automatically
  export extern "rqctl help archive prune" [
  ]

  # Protect one restore point, or all, from pruning
  export extern "rqctl help archive hold" [
  ]

  # Remove a hold
  export extern "rqctl help archive unhold" [
  ]

  # Allow another cluster or file to continue the archive; restore a lost database before you do this
  export extern "rqctl help archive release" [
  ]

  # Query a restore point without restoring it, until Ctrl-C
  export extern "rqctl help archive serve" [
  ]

  # Continuously archive a SQLite file, or all below a directory, while other programs write them
  export extern "rqctl help archive watch" [
  ]

  # Check an object store
  export extern "rqctl help store" [
  ]

  # Try everything that backups and the archive need of a store
  export extern "rqctl help store check" [
  ]

  # Restore the database from a backup or an archive
  export extern "rqctl help restore" [
  ]

  # Show what a restore would change, without changing anything
  export extern "rqctl help restore plan" [
  ]

  # Replace the database on all nodes with a backup, or with a restore point (point-in-time recovery)
  export extern "rqctl help restore run" [
  ]

  # Initialize a single-node cluster from a SQLite file
  export extern "rqctl help boot" [
  ]

  # Replace the database with a SQLite file, run a SQL script, or import rows into a table
  export extern "rqctl help load" [
  ]

  # Recover from a lost quorum, a log entry that fails, or diverged databases
  export extern "rqctl help recover" [
  ]

  # Compare data directories, and choose the best one to recover from
  export extern "rqctl help recover inspect" [
  ]

  # Turn a stopped node into a new single-node cluster, after most voters are permanently lost
  export extern "rqctl help recover run" [
  ]

  # Skip the log entry at which the running nodes have stopped
  export extern "rqctl help recover skip" [
  ]

  # Run the log entry of another SQLite version at which the running nodes have stopped
  export extern "rqctl help recover apply" [
  ]

  # Give all members the database of one node, if no database has a majority
  export extern "rqctl help recover repair" [
  ]

  # Skip a log entry in the data directory of a stopped node
  export extern "rqctl help recover void" [
  ]

  # Measure throughput and latency
  export extern "rqctl help bench" [
  ]

  # Inspect, issue and renew TLS certificates
  export extern "rqctl help tls" [
  ]

  # Show each member's HTTP API certificates; exits with code 8 if one has expired or expires soon
  export extern "rqctl help tls show" [
  ]

  # Create a certificate authority (CA): ca.pem and ca.key
  export extern "rqctl help tls create-ca" [
  ]

  # Issue a certificate with a new key: NAME.pem and NAME.key
  export extern "rqctl help tls issue" [
  ]

  # Replace certificates with new ones for the same names
  export extern "rqctl help tls renew" [
  ]

  # Edit the users, passwords and permissions in a users file
  export extern "rqctl help user" [
  ]

  # List the users and their permissions
  export extern "rqctl help user list" [
  ]

  # Add a user, creating the file if it does not exist
  export extern "rqctl help user add" [
  ]

  # Make a user match a password and permissions, adding it if it is missing
  export extern "rqctl help user set" [
  ]

  # Remove a user
  export extern "rqctl help user remove" [
  ]

  # Change a user's password
  export extern "rqctl help user passwd" [
  ]

  # Give permissions to a user
  export extern "rqctl help user grant" [
  ]

  # Take permissions from a user
  export extern "rqctl help user revoke" [
  ]

  # Collect diagnostics for troubleshooting
  export extern "rqctl help diag" [
  ]

  # Collect all members' diagnostics in one file, without user data or secrets
  export extern "rqctl help diag bundle" [
  ]

  # Show a step-by-step procedure for an emergency or for planned work
  export extern "rqctl help runbook" [
  ]

  # Read or search the manual
  export extern "rqctl help manual" [
  ]

  # Manage named connection settings
  export extern "rqctl help profile" [
  ]

  # List the profiles
  export extern "rqctl help profile list" [
  ]

  # Save the connection flags and --identity of this command line as a profile
  export extern "rqctl help profile set" [
  ]

  # Make a profile the default when no host is given
  export extern "rqctl help profile use" [
  ]

  # Remove a profile
  export extern "rqctl help profile remove" [
  ]

  # Check a user's permissions, and save passwords in the keyring
  export extern "rqctl help auth" [
  ]

  # Show which permissions the credentials have, without changing anything
  export extern "rqctl help auth check" [
  ]

  # Check the password of --user, and save it in the desktop keyring for rqctl and rqsh
  export extern "rqctl help auth login" [
  ]

  # Remove the password of --user from the keyring
  export extern "rqctl help auth logout" [
  ]

  # Show the version of this program, and of a node if one is reachable
  export extern "rqctl help version" [
  ]

  # Print a shell completion script
  export extern "rqctl help completion" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl help help" [
  ]

}

export use completions *
