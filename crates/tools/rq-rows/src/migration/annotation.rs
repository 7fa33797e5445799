//! Recognizes the comments with which migration tools structure their files.

/// What a comment means to goose, dbmate or sql-migrate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Annotation {
    Up,
    Down,
    /// Ends a statement, even one without a semicolon.
    StatementEnd,
    /// Makes goose run the whole file outside a transaction.
    NoTransaction,
    /// Changes neither the statements nor their order.
    Harmless,
    /// Makes goose replace environment variables in the statements.
    Substitution,
    /// An Up or Down comment with unknown options, or with other text on its line.
    MalformedSection,
    /// A tool's prefix, and an unknown word.
    Unknown,
    /// A Down comment whose prefix is not quite that of a tool.
    MisspelledDown,
}

impl Annotation {
    /// Classifies a `--` comment. `is_alone` means that nothing precedes it on its line.
    pub(super) fn of(comment: &str, is_alone: bool) -> Option<Self> {
        let comment = comment.to_ascii_lowercase().replace('\u{feff}', "");
        // If files are joined and one lacks its last line break, a line may have two comments.
        let parts = comment.split("--").map(|part| part.trim_start_matches('-').trim());
        let parts: Vec<_> = parts.filter(|part| !part.is_empty()).collect();
        let mut annotations = parts.iter().filter_map(|part| Self::of_tool(part));
        if is_alone && let [only] = parts.as_slice() {
            return annotations.next().or_else(|| Self::of_misspelled_tool(only));
        }
        let misplaced = annotations.map(|annotation| match annotation {
            Self::Up | Self::Down | Self::MalformedSection => Self::MalformedSection,
            _ => Self::Unknown,
        });
        misplaced.max_by_key(|annotation| *annotation == Self::MalformedSection)
    }

    /// Whether an Up comment of dbmate or sql-migrate opts out of the tool's transaction.
    pub(super) fn disables_transaction(up_comment: &str) -> bool {
        let options = ["notransaction", "transaction:false"];
        let mut words = up_comment.split_whitespace();
        words.any(|word| options.iter().any(|option| word.eq_ignore_ascii_case(option)))
    }

    fn of_tool(text: &str) -> Option<Self> {
        let prefixes = ["+goose", "+migrate", "migrate:"];
        let (prefix, rest) =
            prefixes.iter().find_map(|prefix| Some((*prefix, text.strip_prefix(prefix)?)))?;
        let words: Vec<_> = rest.split_whitespace().collect();
        let is_option = |word: &&str| match prefix {
            "+migrate" => *word == "notransaction",
            "migrate:" => matches!(*word, "transaction:true" | "transaction:false"),
            _ => false,
        };
        Some(match (prefix, words.as_slice()) {
            (_, ["up", options @ ..]) if options.iter().all(is_option) => Self::Up,
            (_, ["down", options @ ..]) if options.iter().all(is_option) => Self::Down,
            // A sentence, such as "migrate: up to version 2".
            ("migrate:", ["up" | "down", next, ..])
                if rest.starts_with(char::is_whitespace) && !next.contains(':') =>
            {
                return None;
            }
            (_, ["up" | "down", ..]) => Self::MalformedSection,
            // An ordinary comment, such as "migrate: add a column".
            ("migrate:", _) if rest.starts_with(char::is_whitespace) => return None,
            ("+goose" | "+migrate", ["statementend"]) => Self::StatementEnd,
            ("+goose", ["no", "transaction"]) => Self::NoTransaction,
            ("+goose" | "+migrate", ["statementbegin"]) | ("+goose", ["envsub", "off"]) => {
                Self::Harmless
            }
            ("+goose", ["envsub", "on"]) => Self::Substitution,
            _ => Self::Unknown,
        })
    }

    /// Recognizes a misspelled prefix, as in `-- goose Down`.
    fn of_misspelled_tool(text: &str) -> Option<Self> {
        let words = text.split(|character: char| !character.is_alphanumeric());
        match words.filter(|word| !word.is_empty()).collect::<Vec<_>>().as_slice() {
            ["goose" | "migrate", "up"] => Some(Self::Unknown),
            ["goose" | "migrate", "down"] => Some(Self::MisspelledDown),
            _ => None,
        }
    }
}
