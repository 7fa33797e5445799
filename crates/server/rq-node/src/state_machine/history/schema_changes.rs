//! Tells the recorder which objects of the schema a write has changed, but not their definitions.

use rq_history::{Origin, SchemaEvent, StoredObject, Write};
use rq_recorder::{Event, Names, SchemaAction};

use super::History;

impl History {
    pub(super) fn emit_schema_changes(&self, write: &Write) {
        for (action, object) in write.schema_events.iter().filter_map(subject) {
            let event = Event::SchemaChange {
                index: write.id.index,
                proposed_ms: write.time_ms,
                action,
                object_type: object.kind.clone(),
            };
            let names = Names {
                user: write.origin.as_ref().and_then(Origin::named_user),
                object: Some(object.name.clone()),
                table: Some(object.table.clone()),
                ..Names::default()
            };
            self.events.emit(event, names);
        }
    }
}

/// The object that a statement names. The indexes and triggers of a table change with the table.
fn subject(event: &SchemaEvent) -> Option<(SchemaAction, &StoredObject)> {
    let (action, objects) = if event.added.is_empty() {
        (SchemaAction::Dropped, &event.removed)
    } else if event.removed.is_empty() {
        (SchemaAction::Created, &event.added)
    } else {
        (SchemaAction::Altered, &event.added)
    };
    let table = objects.iter().find(|object| object.name == object.table);
    Some((action, table.or(objects.first())?))
}
