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

  # The operator's tool of rq
  export extern rqctl [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Show who leads, who lags, what is wrong and what to do next
  export extern "rqctl status" [
    --watch(-w)               # Show it again every 2 seconds, until Ctrl-C
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl status tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl status output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl status progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl status log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Ask whether the cluster is ready; exit code 6 if not
  export extern "rqctl health" [
    --live                    # Ask only whether a node answers, leader or not
    --sync                    # Ask also whether it has caught up with the leader
    --all                     # Ask every member, not just the first host that answers
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl health tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl health output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl health progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl health log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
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

  # Show and change the members
  export extern "rqctl node" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl node output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl node progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl node log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # List the members
  export extern "rqctl node list" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node list tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl node list output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl node list progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl node list log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Show what is known of a member
  export extern "rqctl node show" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node show tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl node show output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl node show progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl node show log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Name of the node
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

  # Print the command that starts a new node of this cluster, and follow the node until it does its work
  export extern "rqctl node add" [
    --replica                 # It is to be a read replica: it follows and never votes
    --within: string          # How long to follow it [default: what --timeout says, or 5m]
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node add tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl node add output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl node add progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl node add log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Name of the new node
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

  # Make a read replica a voter, whatever flags it is started with
  export extern "rqctl node promote" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node promote tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl node promote output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl node promote progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl node promote log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Name of the node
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

  # Make a voter a read replica, whatever flags it is started with
  export extern "rqctl node demote" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node demote tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl node demote output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl node demote progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl node demote log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Name of the node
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

  # Prepare a node for being stopped: hand leadership over, and see to it that the others have a quorum
  export extern "rqctl node drain" [
    --within: string          # How long that may take [default: what --timeout says, or 1m]
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node drain tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl node drain output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl node drain progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl node drain log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Name of the node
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

  # Take a member out of the cluster, for good
  export extern "rqctl node remove" [
    --force                   # Also if the cluster then has no quorum among the nodes that answer
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node remove tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl node remove output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl node remove progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl node remove log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Name of the node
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

  # Wait until a member is in a state; exit code 124 if it takes too long
  export extern "rqctl node wait" [
    --for: string@"nu-complete rqctl node wait states" # The state to wait for; of several, with commas, all at once
    --within: string          # How long to wait [default: what --timeout says, or 5m]
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl node wait tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl node wait output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl node wait progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl node wait log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Name of the node
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl node help" [
  ]

  # List the members
  export extern "rqctl node help list" [
  ]

  # Show what is known of a member
  export extern "rqctl node help show" [
  ]

  # Print the command that starts a new node of this cluster, and follow the node until it does its work
  export extern "rqctl node help add" [
  ]

  # Make a read replica a voter, whatever flags it is started with
  export extern "rqctl node help promote" [
  ]

  # Make a voter a read replica, whatever flags it is started with
  export extern "rqctl node help demote" [
  ]

  # Prepare a node for being stopped: hand leadership over, and see to it that the others have a quorum
  export extern "rqctl node help drain" [
  ]

  # Take a member out of the cluster, for good
  export extern "rqctl node help remove" [
  ]

  # Wait until a member is in a state; exit code 124 if it takes too long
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

  # Show who leads, and hand leadership over
  export extern "rqctl leader" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl leader tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl leader output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl leader progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl leader log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Show who leads
  export extern "rqctl leader show" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl leader show tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl leader show output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl leader show progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl leader show log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Hand leadership over to a node
  export extern "rqctl leader transfer" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl leader transfer tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl leader transfer output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl leader transfer progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl leader transfer log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    node: string@"nu-complete rqctl node"              # Name of the node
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

  # Hand leadership over to whoever is best
  export extern "rqctl leader stepdown" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl leader stepdown tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl leader stepdown output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl leader stepdown progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl leader stepdown log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl leader help" [
  ]

  # Show who leads
  export extern "rqctl leader help show" [
  ]

  # Hand leadership over to a node
  export extern "rqctl leader help transfer" [
  ]

  # Hand leadership over to whoever is best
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

  # Make the database durable and shorten the log
  export extern "rqctl snapshot" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl snapshot tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl snapshot output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl snapshot progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl snapshot log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Do it now, on one node
  export extern "rqctl snapshot create" [
    --node: string@"nu-complete rqctl node"            # Name of the node; without it the first host that answers
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl snapshot create tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl snapshot create output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl snapshot create progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl snapshot create log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Remove the old snapshots of one node of rqlite; rq keeps none
  export extern "rqctl snapshot reap" [
    --node: string@"nu-complete rqctl node"            # Name of the node; without it the first host that answers
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl snapshot reap tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl snapshot reap output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl snapshot reap progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl snapshot reap log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl snapshot help" [
  ]

  # Do it now, on one node
  export extern "rqctl snapshot help create" [
  ]

  # Remove the old snapshots of one node of rqlite; rq keeps none
  export extern "rqctl snapshot help reap" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl snapshot help help" [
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
    --data(-d): string        # Body; @FILE takes it from a file, @- from standard input
    --jq: string              # Print what this expression of jq makes of the answer: a line for each result, strings without quotes
    --show-curl               # Send nothing, but print the same request as a command for curl, which asks for the password itself
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl api tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl api output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl api progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl api log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    method: string            # GET, POST or DELETE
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

  # Copy the database, and look after the copies
  export extern "rqctl backup" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl backup output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl backup progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl backup log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Write a copy of the database
  export extern "rqctl backup create" [
    --format: string@"nu-complete rqctl backup create format" # Form of the copy
    --vacuum                  # Leave free pages out, which makes the file smaller; only with --format=sqlite
    --compress: string@"nu-complete rqctl backup create compress" # Compress, with gzip unless something else is said here [default: what the name ends in, .gz or .zst]
    --tables: string          # Copy these tables alone, separated by commas; only with --format=sql
    --node: string@"nu-complete rqctl node"            # Node whose data is copied, as it has them; without it the leader's
    --force                   # Replace the file if it is there
    --no-check                # Leave out SQLite's check of the database, which takes longest; length and checksum are compared in any case
    --max-age: string         # Do nothing while there is a copy, made with the same --tables, that is younger
    --retries: string         # Begin anew so many times if it fails and may yet succeed, after 1 s, 2 s, 4 s and so on up to 5 minutes
    --lock: path              # Do nothing while another run holds this file, which is made if it is missing; exit code 10
    --lock-wait: string       # Wait so long for that other run to end, like flock -w
    --metrics: path           # Write how it went into this file, as Prometheus reads it
    --jitter: string          # Wait first for a random time up to this, so that machines with the same crontab do not begin together
    --on-success: string      # Run this with sh once there is a copy, new or young enough; `RQ_BACKUP` names it. Exit code 3 if the command fails
    --on-failure: string      # Run this with sh if the run fails, after all retries; `RQ_ERROR` and `RQ_EXIT_CODE` say why
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup create tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl backup create output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl backup create progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl backup create log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    destination: path         # File to write, or `s3://BUCKET/NAME`, `gs://BUCKET/NAME`, `az://CONTAINER/NAME`; - for standard output. In a folder, or where the name ends in /, the copy is named by its time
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

  # List the copies in a folder, the newest last
  export extern "rqctl backup list" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup list tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl backup list output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl backup list progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl backup list log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    place: directory          # Folder, or `s3://BUCKET/FOLDER/` and the like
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

  # Show what is known of a copy, without reading it
  export extern "rqctl backup show" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup show tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl backup show output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl backup show progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl backup show log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    copy: path                # The copy; a folder stands for the newest copy in it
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

  # Read a copy and look whether it is whole; exit code 8 if not
  export extern "rqctl backup verify" [
    --sample: string          # Of a folder, read so many copies that are drawn at random, in place of the newest
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup verify tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl backup verify output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl backup verify progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl backup verify log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    copy: path                # The copy; a folder stands for the newest copy in it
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

  # Remove old copies
  export extern "rqctl backup prune" [
    --keep-last: string       # Keep the newest copies, so many
    --keep-daily: string      # Keep one copy a day, of the last so many days that have any
    --keep-weekly: string     # Keep one copy a week, of the last so many weeks that have any
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup prune tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl backup prune output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl backup prune progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl backup prune log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    place: directory          # Folder, or `s3://BUCKET/FOLDER/` and the like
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

  # Load a copy into a throw-away node, and ask it questions; exit code 8 if an answer is wrong
  export extern "rqctl backup drill" [
    --at: string              # Take the copy or the point of an archive of this time or before, as for `restore run`
    --check: path             # File of SQL statements, each of which must give one value that is true, like SELECT count(*) > 1000 FROM users;
    --rqd: path               # The program of the node [default: rqd beside this program, or in PATH]
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl backup drill tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl backup drill output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl backup drill progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl backup drill log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    source: path              # The copy, as for `restore run`; a folder stands for the newest copy in it
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl backup help" [
  ]

  # Write a copy of the database
  export extern "rqctl backup help create" [
  ]

  # List the copies in a folder, the newest last
  export extern "rqctl backup help list" [
  ]

  # Show what is known of a copy, without reading it
  export extern "rqctl backup help show" [
  ]

  # Read a copy and look whether it is whole; exit code 8 if not
  export extern "rqctl backup help verify" [
  ]

  # Remove old copies
  export extern "rqctl backup help prune" [
  ]

  # Load a copy into a throw-away node, and ask it questions; exit code 8 if an answer is wrong
  export extern "rqctl backup help drill" [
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

  # Look into the continuous archive, and archive a plain SQLite file
  export extern "rqctl archive" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl archive output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl archive progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl archive log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Show how far it reaches, what it holds, and when it was proved
  export extern "rqctl archive show" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive show tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl archive show output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl archive show progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl archive show log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    url: directory            # The archive: a folder, or `s3://BUCKET/FOLDER` and the like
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

  # List points that can be restored, the newest last
  export extern "rqctl archive points" [
    --at: string              # End the list here: a time like 2026-11-20T10:00Z or "10m ago", a Raft index, or a point like tx5012
    --limit: string           # List so many
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive points tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl archive points output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl archive points progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl archive points log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    url: directory            # The archive: a folder, or `s3://BUCKET/FOLDER` and the like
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

  # Read all files, and name what cannot be restored; exit code 8 if anything is missing or damaged
  export extern "rqctl archive verify" [
    --quick                   # Read only the end of each file, which finds those that are missing or cut short
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive verify tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl archive verify output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl archive verify progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl archive verify log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    url: directory            # The archive: a folder, or `s3://BUCKET/FOLDER` and the like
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

  # Remove points that are past their retention; the archive's writer does this by itself
  export extern "rqctl archive prune" [
    --keep: string            # How long to keep all points, those of level 2, and those of level 3 and snapshots, like 1d,7d,30d
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive prune tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl archive prune output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl archive prune progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl archive prune log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    url: directory            # The archive: a folder, or `s3://BUCKET/FOLDER` and the like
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

  # Keep one point, or all, from being removed
  export extern "rqctl archive hold" [
    --at: string              # Keep this point alone, named as for `points`
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive hold tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl archive hold output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl archive hold progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl archive hold log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    url: directory            # The archive: a folder, or `s3://BUCKET/FOLDER` and the like
    name: string@"nu-complete rqctl profile"              # A name for the hold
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
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive unhold tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl archive unhold output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl archive unhold progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl archive unhold log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    url: directory            # The archive: a folder, or `s3://BUCKET/FOLDER` and the like
    name: string@"nu-complete rqctl profile"              # The name of the hold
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

  # Let another cluster or file continue the archive; its points stay
  export extern "rqctl archive release" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive release tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl archive release output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl archive release progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl archive release log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    url: directory            # The archive: a folder, or `s3://BUCKET/FOLDER` and the like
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

  # Answer queries on a past moment without restoring it, until Ctrl-C
  export extern "rqctl archive serve" [
    --at: string              # The moment: a time like 2026-11-20T10:00Z or "10m ago", a Raft index, or a point like tx5012
    --listen: string          # Where to answer; everybody who reaches it may read
    --rqd: path               # The program of the node [default: rqd beside this program, or in PATH]
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive serve tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl archive serve output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl archive serve progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl archive serve log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    url: directory            # The archive: a folder, or `s3://BUCKET/FOLDER` and the like
  ]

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

  # Archive a SQLite file that another program writes, until Ctrl-C
  export extern "rqctl archive watch" [
    --once                    # Archive what has changed since the last run, and end; nothing is pruned or proved
    --interval: string        # Time between two points while the database changes
    --levels: string          # Time between two files of level 2, between two of level 3, and between two snapshots
    --keep: string            # How long to keep all points, those of level 2, and those of level 3 and snapshots
    --proof-interval: string  # Time between two proofs, in which the newest point is restored and checked
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl archive watch tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl archive watch output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl archive watch progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl archive watch log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    file: path                # The database, in WAL mode. Its program needs a busy timeout, as checkpoints lock it for a moment
    url: directory            # The archive: a folder, or `s3://BUCKET/FOLDER` and the like
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl archive help" [
  ]

  # Show how far it reaches, what it holds, and when it was proved
  export extern "rqctl archive help show" [
  ]

  # List points that can be restored, the newest last
  export extern "rqctl archive help points" [
  ]

  # Read all files, and name what cannot be restored; exit code 8 if anything is missing or damaged
  export extern "rqctl archive help verify" [
  ]

  # Remove points that are past their retention; the archive's writer does this by itself
  export extern "rqctl archive help prune" [
  ]

  # Keep one point, or all, from being removed
  export extern "rqctl archive help hold" [
  ]

  # Remove a hold
  export extern "rqctl archive help unhold" [
  ]

  # Let another cluster or file continue the archive; its points stay
  export extern "rqctl archive help release" [
  ]

  # Answer queries on a past moment without restoring it, until Ctrl-C
  export extern "rqctl archive help serve" [
  ]

  # Archive a SQLite file that another program writes, until Ctrl-C
  export extern "rqctl archive help watch" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl archive help help" [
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

  # Replace the database from a backup or an archive
  export extern "rqctl restore" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl restore tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl restore output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl restore progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl restore log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
  ]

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

  # Show what a restore would do; nothing is changed
  export extern "rqctl restore plan" [
    --at: string              # Take the newest copy in the folder or point in the archive of this time or before, like 2026-11-20T10:00Z or "10m ago"; for an archive also a Raft index, or a point like tx5012
    --to: path                # Restore from an archive into this new file, and leave the cluster alone; a run that was interrupted goes on
    --no-check                # Leave out SQLite's check of that file, which takes longest; its checksum is compared in any case
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl restore plan tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl restore plan output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl restore plan progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl restore plan log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    source: path              # SQLite file or text of SQL, also compressed with gzip or zstd, or the URL of an object as for `backup create`; a folder stands for the newest copy in it, an archive for its newest point
  ]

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

  # Replace the database of all nodes by a backup, or by a point of an archive
  export extern "rqctl restore run" [
    --at: string              # Take the newest copy in the folder or point in the archive of this time or before, like 2026-11-20T10:00Z or "10m ago"; for an archive also a Raft index, or a point like tx5012
    --to: path                # Restore from an archive into this new file, and leave the cluster alone; a run that was interrupted goes on
    --no-check                # Leave out SQLite's check of that file, which takes longest; its checksum is compared in any case
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl restore run tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl restore run output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl restore run progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl restore run log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    source: path              # SQLite file or text of SQL, also compressed with gzip or zstd, or the URL of an object as for `backup create`; a folder stands for the newest copy in it, an archive for its newest point
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl restore help" [
  ]

  # Show what a restore would do; nothing is changed
  export extern "rqctl restore help plan" [
  ]

  # Replace the database of all nodes by a backup, or by a point of an archive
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

  # Start a cluster of one node from a SQLite file
  export extern "rqctl boot" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl boot tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl boot output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl boot progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl boot log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    file: path                # SQLite file, also compressed with gzip or zstd, or the URL of an object as for `backup create`
  ]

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

  # Load a SQLite file, which replaces the database, run a text of SQL, or insert the rows of a file into a table
  export extern "rqctl load" [
    --table: string           # Insert the rows of the file into this table
    --format: string@"nu-complete rqctl load format" # Kind of the file [default: what its name and content show]
    --separator: string       # What stands between values: a character, or tab [default: found out]
    --encoding: string        # Encoding, like windows-1252 [default: UTF-8, or what a byte-order mark says]
    --decimal: string@"nu-complete rqctl load decimal" # What stands before the fraction of numbers, where the file leaves that open
    --null: string            # Text that stands for NULL [default: an empty value; in TSV \N]
    --header: string          # Line with the names of the columns, if there is something above it
    --no-header               # The first row has values, not names
    --columns: string         # Columns the values belong to, in the order of the file, in place of the names in its header; - leaves one out
    --trim                    # Take spaces around values away
    --mixed                   # Insert also texts into columns for numbers
    --keep-empty              # Insert rows without any value, which are passed over otherwise
    --create                  # Make the table if it is missing, with the columns and types of the file
    --existing: string@"nu-complete rqctl load existing" # What becomes of a row whose primary key or unique value the table has already [default: it is refused]
    --rejects: path           # File for rows that are refused, with the reason, so that the others are inserted
    --skip-rows: string       # Pass over the first rows, to go on with what was interrupted
    --batch: string           # How many rows are sent together
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl load tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl load output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl load progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl load log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    file: path                # SQLite file, text of SQL, or rows as CSV, TSV or JSON (with --table); also compressed with gzip or zstd, or the URL of an object as for `backup create`; - for standard input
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

  # Bring a cluster back that has lost its quorum for good; works on data directories of stopped nodes
  export extern "rqctl recover" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl recover tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl recover output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl recover progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl recover log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Show what data directories hold, here or copied together, and which one is the best to go on with
  export extern "rqctl recover inspect" [
    --rqd: path               # The rqd that reads data directories [default: the one beside this program, or in PATH]
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl recover inspect tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl recover inspect output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl recover inspect progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl recover inspect log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    ...directories: directory # The data directories; nothing in them is changed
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

  # Have one stopped node go on alone, when most voters are lost for good
  export extern "rqctl recover run" [
    --data-dir: directory     # Data directory of the node that goes on
    --raft-addr: string       # Internode address of the node, if it is another one now
    --copy-to: directory      # Where the data directory is copied before anything is changed [default: beside it, as DIR.before-recovery]
    --no-copy                 # Do without a copy
    --rqd: path               # The rqd that reads data directories [default: the one beside this program, or in PATH]
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl recover run tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl recover run output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl recover run progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl recover run log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Have a stopped node pass over an entry of its log that ends it at every start
  export extern "rqctl recover void" [
    --data-dir: directory     # Data directory of the node
    --entry: string           # The entry [default: the first one that the node has not applied]
    --rqd: path               # The rqd that reads data directories [default: the one beside this program, or in PATH]
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl recover void tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl recover void output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl recover void progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl recover void log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl recover help" [
  ]

  # Show what data directories hold, here or copied together, and which one is the best to go on with
  export extern "rqctl recover help inspect" [
  ]

  # Have one stopped node go on alone, when most voters are lost for good
  export extern "rqctl recover help run" [
  ]

  # Have a stopped node pass over an entry of its log that ends it at every start
  export extern "rqctl recover help void" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl recover help help" [
  ]

  def "nu-complete rqctl bench question" [] {
    [ "check" ]
  }

  def "nu-complete rqctl bench workload" [] {
    [ "insert" "read" "mixed" ]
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

  # Measure how many requests the cluster serves, and how fast
  export extern "rqctl bench" [
    --connections(-c): string # How many connections send requests; they are spread over all hosts of --host
    --rate: string            # Begin so many requests a second, whether the server keeps up or not; times count from when each was due
    --duration: string        # How long to measure
    --warmup: string          # How long to send before that; may be 0
    --threads: string         # How many threads send, for servers that are faster than one
    --workload: string@"nu-complete rqctl bench workload" # What to send; it goes to a table of its own, which is dropped at the end
    --keep                    # Keep that table
    --file(-f): path          # Script to send; of several, each as often as its weight says [default: 1]
    --level: string@"nu-complete rqctl bench level" # Read level of scripts that name none
    --batch: string           # How often a request has the statements of its script, each time with other values
    --transaction             # Run each request as one transaction
    --queue                   # Let the node queue the writes and commit many together; times count until the commit
    --compare: path           # Earlier result, as -o json printed it, to compare with
    --figure: string@"nu-complete rqctl bench figure" # Figure that must not get worse
    --tolerance: string       # By how many percent it may get worse
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl bench tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl bench output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl bench progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl bench log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    question?: string@"nu-complete rqctl bench question" # What to find out instead of measuring a load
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

  # Look at the certificates of the members
  export extern "rqctl tls" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl tls tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl tls output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl tls progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl tls log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Show the certificates of the HTTP API of each member; exit code 8 if one has expired or ends soon
  export extern "rqctl tls show" [
    --min-days: string        # Days a certificate must still be valid; 0 asks only whether it is
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl tls show tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl tls show output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl tls show progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl tls show log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl tls help" [
  ]

  # Show the certificates of the HTTP API of each member; exit code 8 if one has expired or ends soon
  export extern "rqctl tls help show" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl tls help help" [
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

  # Collect what others need to help
  export extern "rqctl diag" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl diag tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl diag output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl diag progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl diag log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Collect what every member says of itself in one file, without data of users and without secrets
  export extern "rqctl diag bundle" [
    --force                   # Overwrite the file if it is there
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl diag bundle tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl diag bundle output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl diag bundle progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl diag bundle log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    file: path                # Where it goes: a file, or - for standard output
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl diag help" [
  ]

  # Collect what every member says of itself in one file, without data of users and without secrets
  export extern "rqctl diag help bundle" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl diag help help" [
  ]

  def "nu-complete rqctl runbook name" [] {
    [ "lost-node" "lost-quorum" "lost-cluster" "new-cluster" "roll-back" "replace-disk" "certificates" "upgrade" "full-disk" "split-network" "from-rqlite" "from-sqlite" "nightly-backup" ]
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

  # Show what to do when something has happened, step by step
  export extern "rqctl runbook" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl runbook tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl runbook output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl runbook progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl runbook log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    name?: string@"nu-complete rqctl runbook name" # Its name; without one they are listed
  ]

  def "nu-complete rqctl manual page" [] {
    [ "clusters" "recovery" "http-api" "reading" "local-reads" "sql" "shell" "console" "rows" "backups" "archive" "security" "operation" "changes" "monitoring" "limits" "measuring" "differences" ]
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

  # Show the manual, one page a topic
  export extern "rqctl manual" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl manual tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl manual output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl manual progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl manual log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    page?: string@"nu-complete rqctl manual page" # The page; without one they are listed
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

  # Keep connections under names
  export extern "rqctl profile" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl profile tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl profile output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl profile progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl profile log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl profile list tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl profile list output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl profile list progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl profile list log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
  ]

  def "nu-complete rqctl profile set level" [] {
    [ "none" "weak" "linearizable" "strong" "auto" ]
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

  # Keep the connection flags of this command line under a name
  export extern "rqctl profile set" [
    --level: string@"nu-complete rqctl profile set level" # Read level rqsh begins with
    --production              # Data that matters: rqsh says so in its prompt, and asks for the profile's name before a statement that changes much
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl profile set tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl profile set output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl profile set progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl profile set log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Name of the profile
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

  # Use a profile whenever no host is named
  export extern "rqctl profile use" [
    --none                    # Stop using one
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl profile use tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl profile use output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl profile use progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl profile use log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    name?: string             # Name of the profile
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
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl profile remove tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl profile remove output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl profile remove progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl profile remove log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    name: string@"nu-complete rqctl profile"              # Name of the profile
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl profile help" [
  ]

  # List the profiles
  export extern "rqctl profile help list" [
  ]

  # Keep the connection flags of this command line under a name
  export extern "rqctl profile help set" [
  ]

  # Use a profile whenever no host is named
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

  # Show what a user may do, and keep passwords in the keyring
  export extern "rqctl auth" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl auth tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl auth output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl auth progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl auth log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Find out which permissions the credentials have; nothing is changed
  export extern "rqctl auth check" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl auth check tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl auth check output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl auth check progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl auth check log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Try the password of --user, and keep it in the keyring of the desktop for rqctl and rqsh
  export extern "rqctl auth login" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl auth login tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl auth login output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl auth login progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl auth login log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Take the password of --user out of the keyring
  export extern "rqctl auth logout" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl auth logout tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl auth logout output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl auth logout progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl auth logout log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl auth help" [
  ]

  # Find out which permissions the credentials have; nothing is changed
  export extern "rqctl auth help check" [
  ]

  # Try the password of --user, and keep it in the keyring of the desktop for rqctl and rqsh
  export extern "rqctl auth help login" [
  ]

  # Take the password of --user out of the keyring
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

  # Show the version of this program, and of a node if one answers
  export extern "rqctl version" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl version tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl version output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl version progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl version log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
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

  # Print the script that completes lines in a shell, for the file the shell reads at its start
  export extern "rqctl completion" [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqctl completion tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string@"nu-complete rqctl profile"         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long an answer may take in all, like 90s or 2h [default: 2m, and no limit for copies of the database]
    --output(-o): string@"nu-complete rqctl completion output" # Form of what is printed
    --fields: string          # Show these fields alone of what is listed, like id,role; -o json shows which there are, and a point leads into one
    --quiet(-q)               # Say nothing but data and errors
    --verbose(-v)             # Name the requests to nodes, each with its answer and time
    --progress: string@"nu-complete rqctl completion progress" # How progress is shown, on standard error
    --log-format: string@"nu-complete rqctl completion log_format" # Form of what goes to standard error
    --dry-run(-n)             # Look whether it can be done and say what would be changed, but change nothing
    --exit-code               # With --dry-run: exit code 13 if something would be changed, 0 if there is nothing to do
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    shell: string@"nu-complete rqctl completion shell" # The shell
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl help" [
  ]

  # Show who leads, who lags, what is wrong and what to do next
  export extern "rqctl help status" [
  ]

  # Ask whether the cluster is ready; exit code 6 if not
  export extern "rqctl help health" [
  ]

  # Show and change the members
  export extern "rqctl help node" [
  ]

  # List the members
  export extern "rqctl help node list" [
  ]

  # Show what is known of a member
  export extern "rqctl help node show" [
  ]

  # Print the command that starts a new node of this cluster, and follow the node until it does its work
  export extern "rqctl help node add" [
  ]

  # Make a read replica a voter, whatever flags it is started with
  export extern "rqctl help node promote" [
  ]

  # Make a voter a read replica, whatever flags it is started with
  export extern "rqctl help node demote" [
  ]

  # Prepare a node for being stopped: hand leadership over, and see to it that the others have a quorum
  export extern "rqctl help node drain" [
  ]

  # Take a member out of the cluster, for good
  export extern "rqctl help node remove" [
  ]

  # Wait until a member is in a state; exit code 124 if it takes too long
  export extern "rqctl help node wait" [
  ]

  # Show who leads, and hand leadership over
  export extern "rqctl help leader" [
  ]

  # Show who leads
  export extern "rqctl help leader show" [
  ]

  # Hand leadership over to a node
  export extern "rqctl help leader transfer" [
  ]

  # Hand leadership over to whoever is best
  export extern "rqctl help leader stepdown" [
  ]

  # Make the database durable and shorten the log
  export extern "rqctl help snapshot" [
  ]

  # Do it now, on one node
  export extern "rqctl help snapshot create" [
  ]

  # Remove the old snapshots of one node of rqlite; rq keeps none
  export extern "rqctl help snapshot reap" [
  ]

  # Send any request to the HTTP API
  export extern "rqctl help api" [
  ]

  # Copy the database, and look after the copies
  export extern "rqctl help backup" [
  ]

  # Write a copy of the database
  export extern "rqctl help backup create" [
  ]

  # List the copies in a folder, the newest last
  export extern "rqctl help backup list" [
  ]

  # Show what is known of a copy, without reading it
  export extern "rqctl help backup show" [
  ]

  # Read a copy and look whether it is whole; exit code 8 if not
  export extern "rqctl help backup verify" [
  ]

  # Remove old copies
  export extern "rqctl help backup prune" [
  ]

  # Load a copy into a throw-away node, and ask it questions; exit code 8 if an answer is wrong
  export extern "rqctl help backup drill" [
  ]

  # Look into the continuous archive, and archive a plain SQLite file
  export extern "rqctl help archive" [
  ]

  # Show how far it reaches, what it holds, and when it was proved
  export extern "rqctl help archive show" [
  ]

  # List points that can be restored, the newest last
  export extern "rqctl help archive points" [
  ]

  # Read all files, and name what cannot be restored; exit code 8 if anything is missing or damaged
  export extern "rqctl help archive verify" [
  ]

  # Remove points that are past their retention; the archive's writer does this by itself
  export extern "rqctl help archive prune" [
  ]

  # Keep one point, or all, from being removed
  export extern "rqctl help archive hold" [
  ]

  # Remove a hold
  export extern "rqctl help archive unhold" [
  ]

  # Let another cluster or file continue the archive; its points stay
  export extern "rqctl help archive release" [
  ]

  # Answer queries on a past moment without restoring it, until Ctrl-C
  export extern "rqctl help archive serve" [
  ]

  # Archive a SQLite file that another program writes, until Ctrl-C
  export extern "rqctl help archive watch" [
  ]

  # Replace the database from a backup or an archive
  export extern "rqctl help restore" [
  ]

  # Show what a restore would do; nothing is changed
  export extern "rqctl help restore plan" [
  ]

  # Replace the database of all nodes by a backup, or by a point of an archive
  export extern "rqctl help restore run" [
  ]

  # Start a cluster of one node from a SQLite file
  export extern "rqctl help boot" [
  ]

  # Load a SQLite file, which replaces the database, run a text of SQL, or insert the rows of a file into a table
  export extern "rqctl help load" [
  ]

  # Bring a cluster back that has lost its quorum for good; works on data directories of stopped nodes
  export extern "rqctl help recover" [
  ]

  # Show what data directories hold, here or copied together, and which one is the best to go on with
  export extern "rqctl help recover inspect" [
  ]

  # Have one stopped node go on alone, when most voters are lost for good
  export extern "rqctl help recover run" [
  ]

  # Have a stopped node pass over an entry of its log that ends it at every start
  export extern "rqctl help recover void" [
  ]

  # Measure how many requests the cluster serves, and how fast
  export extern "rqctl help bench" [
  ]

  # Look at the certificates of the members
  export extern "rqctl help tls" [
  ]

  # Show the certificates of the HTTP API of each member; exit code 8 if one has expired or ends soon
  export extern "rqctl help tls show" [
  ]

  # Collect what others need to help
  export extern "rqctl help diag" [
  ]

  # Collect what every member says of itself in one file, without data of users and without secrets
  export extern "rqctl help diag bundle" [
  ]

  # Show what to do when something has happened, step by step
  export extern "rqctl help runbook" [
  ]

  # Show the manual, one page a topic
  export extern "rqctl help manual" [
  ]

  # Keep connections under names
  export extern "rqctl help profile" [
  ]

  # List the profiles
  export extern "rqctl help profile list" [
  ]

  # Keep the connection flags of this command line under a name
  export extern "rqctl help profile set" [
  ]

  # Use a profile whenever no host is named
  export extern "rqctl help profile use" [
  ]

  # Remove a profile
  export extern "rqctl help profile remove" [
  ]

  # Show what a user may do, and keep passwords in the keyring
  export extern "rqctl help auth" [
  ]

  # Find out which permissions the credentials have; nothing is changed
  export extern "rqctl help auth check" [
  ]

  # Try the password of --user, and keep it in the keyring of the desktop for rqctl and rqsh
  export extern "rqctl help auth login" [
  ]

  # Take the password of --user out of the keyring
  export extern "rqctl help auth logout" [
  ]

  # Show the version of this program, and of a node if one answers
  export extern "rqctl help version" [
  ]

  # Print the script that completes lines in a shell, for the file the shell reads at its start
  export extern "rqctl help completion" [
  ]

  # Print this message or the help of the given subcommand(s)
  export extern "rqctl help help" [
  ]

}

export use completions *
