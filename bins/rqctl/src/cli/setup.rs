//! Arguments of the commands that set up a cluster: `demo`, `init`, `tls` and `user`.

use std::path::PathBuf;

use clap::{
    Args, Subcommand, ValueHint,
    builder::{PossibleValue, PossibleValuesParser, RangedI64ValueParser, TypedValueParser},
    value_parser,
};
use rq_health::certificates::EXPIRY_DAYS;
use rq_security::Permission;

use crate::setup::{
    authority::{CA_DAYS, CERTIFICATE_DAYS},
    host::{NewHost, certificate_name, file_name, image_name, namespace_name},
};

/// The arguments of `rqctl demo`.
#[derive(Args, Clone, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Demo {
    /// A command for a demo that is already running.
    #[command(subcommand)]
    pub command: Option<DemoCommand>,
    /// Number of nodes [default: 3, or as many as --dir has]
    #[arg(long, value_name = "N", value_parser = value_parser!(u8).range(1..=9))]
    pub nodes: Option<u8>,
    /// Keep the data in this directory, or continue with the demo in it [default: a temporary directory]
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub dir: Option<PathBuf>,
    /// HTTP port of node 1; each node uses two consecutive ports. 0 picks free ports
    #[arg(long, default_value_t = 4001, value_parser = value_parser!(u16).range(0..=65_500))]
    pub port: u16,
    /// Do not open rqsh: print the addresses when the cluster is ready, and run until Ctrl-C or SIGTERM
    #[arg(long)]
    pub no_shell: bool,
    /// Do not load the sample database
    #[arg(long)]
    pub empty: bool,
    /// Also show the database as app.db in this empty directory, as rqctl mount does
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub mount: Option<PathBuf>,
    /// Path of rqd [default: next to this program, or in PATH]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub rqd: Option<PathBuf>,
}

/// The commands for a running demo.
#[derive(Clone, Debug, Subcommand)]
pub enum DemoCommand {
    /// Kill a node of the running demo, as a crash would
    Kill {
        /// Node ID, or the word leader
        node: String,
    },
    /// Start a stopped node of the running demo again
    Start {
        /// Node ID [default: all stopped nodes]
        node: Option<String>,
    },
}

/// The arguments of `rqctl init` that do not apply to Kubernetes.
const HOST_ARGUMENTS: [&str; 6] = ["nodes", "data_dir", "instance", "apps", "add", "replica"];

/// The arguments of `rqctl init`.
#[derive(Args, Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct Init {
    /// Host names or IP addresses at which clients and nodes reach each node. The node ID defaults to the host, and the
    /// HTTP port to 4001; the Raft port is the next one
    #[arg(required_unless_present = "kubernetes", value_name = "[ID=]HOST[:PORT]", value_hint = ValueHint::Hostname)]
    pub nodes: Vec<NewHost>,
    /// Name of the cluster, used for the profile and the directory [default: prod, or apps with --apps]
    #[arg(id = "name", long, value_name = "NAME", value_parser = file_name)]
    pub given_name: Option<String>,
    /// The name in effect, which the command sets.
    #[arg(skip)]
    pub name: String,
    /// Directory to create [default: ./NAME]
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub dir: Option<PathBuf>,
    /// Bucket URL or shared directory of the continuous archive, for point-in-time recovery
    #[arg(long, value_name = "URL", value_hint = ValueHint::DirPath)]
    pub archive: Option<String>,
    /// Create a key pair, and encrypt the archive and the nightly backups with it
    #[arg(long, requires = "archive")]
    pub encrypt: bool,
    /// Data directory on the hosts; a relative path is relative to rqd.toml [default: /var/lib/rq, or data if all hosts
    /// are loopback addresses]
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub data_dir: Option<String>,
    /// Run the nodes as the service rqd@NAME, beside those of another cluster on the same hosts.
    /// Hosts without a port get the next one that no profile uses there: 4011, 4021 and so on. Each
    /// instance needs `MemoryMax=`, and a volume or a project quota of its own; see rqctl manual
    /// databases
    #[arg(long, conflicts_with_all = ["add", "data_dir"])]
    pub instance: bool,
    /// Set up a cluster for rqctl app: root on each host gets a profile with which to run and restore applications
    #[arg(long)]
    pub apps: bool,
    /// Add the hosts to the directory of an earlier init, with the settings of its first host
    #[arg(long, conflicts_with_all = ["archive", "data_dir", "encrypt"])]
    pub add: bool,
    /// With --add: make the hosts read replicas, which get neither the backup key nor the right to
    /// join as a voter
    #[arg(long, requires = "add", conflicts_with_all = ["archive", "data_dir", "encrypt", "instance"])]
    pub replica: bool,
    /// Write Kubernetes manifests for three nodes, instead of directories for hosts
    #[arg(long, requires = "image", conflicts_with_all = HOST_ARGUMENTS)]
    pub kubernetes: bool,
    /// With --kubernetes: rq's image in your registry
    #[arg(long, requires = "kubernetes", conflicts_with_all = HOST_ARGUMENTS, value_parser = image_name)]
    pub image: Option<String>,
    /// With --kubernetes: an existing namespace that has no other rq cluster [default: a new one, rq-NAME]
    #[arg(long, requires = "kubernetes", conflicts_with_all = HOST_ARGUMENTS, value_parser = namespace_name)]
    pub namespace: Option<String>,
}

/// The arguments of `rqctl tls`.
#[derive(Clone, Debug, Subcommand)]
pub enum Tls {
    /// Show each member's HTTP API certificates; exits with code 8 if one has expired or expires soon
    Show {
        /// Minimum remaining validity in days; 0 checks only that it has not expired
        #[arg(long, value_name = "DAYS", default_value_t = EXPIRY_DAYS)]
        min_days: u32,
    },
    /// Create a certificate authority (CA): ca.pem and ca.key
    CreateCa {
        /// Directory for the files; created if it does not exist
        #[arg(long, value_name = "DIR", default_value = ".", value_hint = ValueHint::DirPath)]
        dir: PathBuf,
        /// Common name of the CA
        #[arg(long, default_value = "rq-ca", value_parser = file_name)]
        name: String,
        /// Validity in days
        #[arg(long, default_value_t = CA_DAYS, value_parser = days())]
        days: u16,
    },
    /// Issue a certificate with a new key: NAME.pem and NAME.key
    ///
    /// The certificate is valid for server and client authentication, so it serves for HTTPS and for mTLS between nodes.
    Issue {
        /// Host names and IP addresses that the certificate is valid for
        #[arg(required = true, value_name = "HOST", value_parser = certificate_name, value_hint = ValueHint::Hostname)]
        names: Vec<String>,
        /// Common name, and name of the files [default: the first HOST]
        #[arg(long, value_parser = file_name)]
        name: Option<String>,
        /// The CA and the validity.
        #[command(flatten)]
        signing: Signing,
    },
    /// Replace certificates with new ones for the same names
    ///
    /// Each file is replaced atomically, and keeps its owner and mode. Its key must be next to it, as NAME.key. Running
    /// nodes load a changed file automatically.
    Renew {
        /// Certificates to renew [default: all in --dir and in its host directories]
        #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
        files: Vec<PathBuf>,
        /// Replace the keys too
        #[arg(long)]
        new_key: bool,
        /// The CA and the validity.
        #[command(flatten)]
        signing: Signing,
    },
}

/// The flags of the commands that sign certificates.
#[derive(Args, Clone, Debug)]
pub struct Signing {
    /// Directory with ca.pem and ca.key
    #[arg(long, value_name = "DIR", default_value = ".", value_hint = ValueHint::DirPath)]
    pub dir: PathBuf,
    /// Validity in days; it ends no later than that of the CA
    #[arg(long, default_value_t = CERTIFICATE_DAYS, value_parser = days())]
    pub days: u16,
}

/// The arguments of `rqctl user`.
#[derive(Args, Clone, Debug)]
pub struct User {
    /// What to do.
    #[command(subcommand)]
    pub command: UserCommand,
    /// The users file that rqd -auth names
    #[arg(long, global = true, value_name = "FILE", default_value = "users.json", value_hint = ValueHint::FilePath)]
    pub file: PathBuf,
}

/// The commands of `user`.
#[derive(Clone, Debug, Subcommand)]
pub enum UserCommand {
    /// List the users and their permissions
    List,
    /// Add a user, creating the file if it does not exist
    Add {
        /// User name; * stands for everyone and has no password
        name: String,
        /// Permissions, or grants such as select:TABLE and update:TABLE.COLUMN, separated by commas
        #[arg(long, value_name = "PERMISSION", value_delimiter = ',', value_parser = permissions())]
        grant: Vec<String>,
        /// Where the password comes from.
        #[command(flatten)]
        password: NewPassword,
    },
    /// Make a user match a password and permissions, adding it if it is missing
    ///
    /// If nothing differs, the file is not rewritten, and -o json prints "changed": false. An existing
    /// user keeps its password unless one is read from a file; --generate and the prompt apply only to
    /// a new user.
    Set {
        /// User name; * stands for everyone and has no password
        name: String,
        /// All permissions and grants of the user, separated by commas [default: unchanged]
        #[arg(long, value_name = "PERMISSION", value_delimiter = ',', value_parser = permissions())]
        grant: Vec<String>,
        /// Where the password comes from.
        #[command(flatten)]
        password: NewPassword,
    },
    /// Remove a user
    Remove {
        /// User name
        name: String,
        /// Succeed without a change if the file has no such user
        #[arg(long)]
        if_exists: bool,
    },
    /// Change a user's password
    Passwd {
        /// User name
        name: String,
        /// Where the password comes from.
        #[command(flatten)]
        password: NewPassword,
    },
    /// Give permissions to a user
    Grant(UserPermissions),
    /// Take permissions from a user
    ///
    /// Revoking a grant on a table also revokes it on the table's columns, and * revokes it on all tables.
    Revoke(UserPermissions),
}

/// The source of a new password. By default it is prompted for.
#[derive(Args, Clone, Debug)]
pub struct NewPassword {
    /// Generate a random password and print it, instead of prompting
    #[arg(long)]
    pub generate: bool,
    /// Read the password from the first line of a file, or from standard input with -
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, conflicts_with = "generate")]
    pub password_from: Option<PathBuf>,
}

/// `user grant` and `user revoke`.
#[derive(Args, Clone, Debug)]
pub struct UserPermissions {
    /// User name
    pub name: String,
    /// Permissions, separated by commas or spaces; app:NAME is for one application, and select:TABLE for one table
    #[arg(required = true, value_name = "PERMISSION", value_delimiter = ',', value_parser = permissions())]
    pub permissions: Vec<String>,
}

/// Accepts the fixed names of permissions, which the help lists, `app:NAME`, and grants.
#[derive(Clone)]
struct PermissionParser(PossibleValuesParser);

impl TypedValueParser for PermissionParser {
    type Value = String;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        value: &std::ffi::OsStr,
    ) -> Result<String, clap::Error> {
        let Some(name) = value.to_str().filter(|name| name.contains(':')) else {
            return self.0.parse_ref(command, argument, value);
        };
        match rq_security::Grants::parse([name]) {
            Ok(_) => Ok(name.to_owned()),
            Err(reason) => Err(command.clone().error(clap::error::ErrorKind::InvalidValue, reason)),
        }
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        self.0.possible_values()
    }
}

fn permissions() -> PermissionParser {
    PermissionParser(PossibleValuesParser::new(Permission::EVERY.map(Permission::name)))
}

fn days() -> RangedI64ValueParser<u16> {
    value_parser!(u16).range(1..=36_500)
}
