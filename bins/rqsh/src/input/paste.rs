//! Recognizes a paste on terminals that do not bracket pastes, to keep its tabs and to spare redraws.
//!
//! The line editor does not tell whether more input is waiting, so a tab first completes as usual. If text then follows
//! faster than anyone types, the completion is undone and the tab is inserted.

use std::time::{Duration, Instant};

use rustyline::{KeyCode, KeyEvent, Modifiers};

use super::vi::Buffer;

/// The longest time between two keys of a paste. It includes redrawing the line.
const GAP_MAX: Duration = Duration::from_millis(50);

/// So many characters, with less than this time between them, are a burst that no person has typed.
const BURST_KEYS: usize = 16;
const BURST_GAP: Duration = Duration::from_millis(5);

/// Watches the keys of the prompt for a paste.
#[derive(Default)]
pub(super) struct PasteDetector {
    last_key: Option<Instant>,
    /// How many of the last keys were characters that came within [`BURST_GAP`].
    burst_keys: usize,
    /// The line as it would be if the last tabs had been inserted.
    with_tabs: Option<Buffer>,
}

impl PasteDetector {
    /// Whether the last key was part of a burst, so that more are probably waiting.
    pub(super) fn is_in_burst(&self) -> bool {
        self.burst_keys >= BURST_KEYS
    }

    /// Records a key that arrived at `now`, with the line before it. If it shows that the preceding tabs were pasted,
    /// returns the line with those tabs and, unless it is Enter, this key.
    pub(super) fn press(
        &mut self,
        key: KeyEvent,
        line: &str,
        cursor: usize,
        now: Instant,
    ) -> Option<Buffer> {
        let gap = self.last_key.replace(now).map_or(Duration::MAX, |last| now - last);
        let is_character = matches!(key, KeyEvent(KeyCode::Char(_), Modifiers::NONE));
        self.burst_keys = if is_character && gap < BURST_GAP { self.burst_keys + 1 } else { 0 };

        let is_fast = gap < GAP_MAX;
        let with_tabs = self.with_tabs.take().filter(|_| is_fast);
        match key {
            KeyEvent(KeyCode::Tab, Modifiers::NONE) if is_fast || line.is_empty() => {
                let before = with_tabs.unwrap_or_else(|| Buffer { text: line.to_owned(), cursor });
                self.with_tabs = Some(inserted(before, '\t'));
                None
            }
            KeyEvent(KeyCode::Char(c), Modifiers::NONE) => with_tabs.map(|line| inserted(line, c)),
            key if ends_line(key) => with_tabs,
            _ => None,
        }
    }
}

/// Whether a key is a carriage return or a line feed.
pub(super) fn ends_line(key: KeyEvent) -> bool {
    matches!(
        key,
        KeyEvent(KeyCode::Enter, Modifiers::NONE) | KeyEvent(KeyCode::Char('J'), Modifiers::CTRL)
    )
}

fn inserted(mut line: Buffer, c: char) -> Buffer {
    line.text.insert(line.cursor, c);
    line.cursor += c.len_utf8();
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Presses keys, each after a delay in milliseconds. Tab completes to `!`.
    fn line_after(keys: &[(char, u64)]) -> String {
        let (mut detector, mut now, mut line) =
            (PasteDetector::default(), Instant::now(), String::new());
        for (c, delay) in keys {
            now += Duration::from_millis(*delay);
            match detector.press(KeyEvent::new(*c, Modifiers::NONE), &line, line.len(), now) {
                Some(pasted) => line = pasted.text,
                None if *c == '\r' => {}
                None => line.push(if *c == '\t' { '!' } else { *c }),
            }
        }
        line
    }

    #[test]
    fn only_many_fast_characters_are_a_burst() {
        for (delay, count, last, expected) in
            [(1, 30, 'a', true), (1, 10, 'a', false), (30, 30, 'a', false), (1, 30, '\r', false)]
        {
            let mut detector = PasteDetector::default();
            let mut now = Instant::now();
            for c in std::iter::repeat_n('a', count).chain([last]) {
                now += Duration::from_millis(delay);
                detector.press(KeyEvent::new(c, Modifiers::NONE), "", 0, now);
            }
            assert_eq!(detector.is_in_burst(), expected, "{count} keys, {delay} ms apart");
        }
    }

    #[test]
    fn only_tabs_in_the_middle_of_fast_input_are_inserted() {
        for pasted in ["a\tb", "\t\té\tb", "a\t\r"] {
            let keys: Vec<_> = pasted.chars().map(|c| (c, 1)).collect();
            assert_eq!(line_after(&keys), pasted.trim_end_matches('\r'));
        }
        assert_eq!(line_after(&[('a', 0), ('\t', 1), ('b', 200)]), "a!b");
        assert_eq!(line_after(&[('a', 0), ('\t', 200), ('b', 1)]), "a!b");
    }
}
