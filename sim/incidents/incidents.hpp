// Each incident begins in a healthy cluster whose data is flushed, and says what must be true while it lasts.
#pragma once
#include "sim/incidents/stage.hpp"

namespace sd::sim::incidents {

// --- impairments.cpp
void slow_drive(Stage& s);
void slow_drives(Stage& s);
void slow_link(Stage& s);
void cut_link(Stage& s);
void bulk(Stage& s);
void neighbour(Stage& s);
void last_copy(Stage& s);
void takeover(Stage& s);  // only as the first one, while most objects are unwritten

// --- outages.cpp
void stops(Stage& s);
void cold_start(Stage& s);
void silence(Stage& s);
void slow_removal(Stage& s);
void absence(Stage& s);
void scrub(Stage& s);
void crash_loop(Stage& s);
void forced(Stage& s);

// --- gateway.cpp
void stranded(Stage& s);
void retry_after_snapshot(Stage& s);
void blackout(Stage& s);  // only as the first one, while most objects are unwritten
void group_cut(Stage& s);
void emptied(Stage& s);
void dark_flush(Stage& s);
void dark_overwrite(Stage& s);
void shrink(Stage& s);
void absent_owner(Stage& s);
void cancelled(Stage& s);  // vol0 is larger afterwards

// --- jobs.cpp
void visitors(Stage& s);
void deletion(Stage& s);
void lone_writes(Stage& s);
void locks(Stage& s);

// --- drives.cpp
void rebuild(Stage& s);
void dead_drive(Stage& s);
void lost_copies(Stage& s);  // an object is gone afterwards

// --- layout.cpp
void lost_block(Stage& s);  // a snapshot may keep the damage
void spread(Stage& s);

// --- damage.cpp
void journal(Stage& s);
void image(Stage& s);
void parity(Stage& s);
void short_log(Stage& s);  // the cluster has a node less afterwards

}  // namespace sd::sim::incidents
