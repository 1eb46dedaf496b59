#include "sim/checkers/device_model.hpp"

#include <gtest/gtest.h>

#include "core/base/random.hpp"

namespace sd::sim {
namespace device_model_test {

using Kind = DeviceModel::Kind;

// A disk of which one sector matters; the history is told in words.
struct Disk {
  DeviceModel model{1, 100};

  OpId write(bool fua = false) { return model.begin(Kind::write, 5, 1, fua); }
  OpId zeros() { return model.begin(Kind::zeros, 5, 1, false); }
  OpId read() { return model.begin(Kind::read, 5, 1, false); }
  OpId flush() { return model.begin(Kind::flush, 0, 0, false); }
  void done(OpId op) { model.end(op); }
  OpId written(bool fua = false) {
    const OpId op = write(fua);
    done(op);
    return op;
  }
  void flushed() { done(flush()); }
  void returns(OpId read_op, OpId value) {
    std::vector<std::byte> data(512);
    if (value != 0) model.fill(value, data);
    model.end(read_op, data);
  }
  void reads(OpId value) { returns(read(), value); }
  bool ok() const { return !model.violation(); }
  bool lost_durable() const { return model.violation() && model.violation()->kind == Violation::Class::durability; }
};

TEST(DeviceModel, AcceptsAPlainHistory) {
  Disk d;
  d.reads(0);
  const OpId a = d.written();
  d.reads(a);
  const OpId b = d.written();
  d.reads(b);
  d.done(d.zeros());
  d.reads(0);
  EXPECT_TRUE(d.ok());
}

TEST(DeviceModel, AWriteThatWaitsForSpaceMayRepeatOnlyUntilItsReply) {
  for (const bool waits : {false, true})
    for (const bool answered : {false, true}) {
      Disk d;
      if (waits) d.model.let_writes_repeat();
      const OpId a = d.write();
      d.reads(a);
      if (answered) d.done(a);
      d.reads(d.written());
      d.reads(a);
      EXPECT_EQ(d.ok(), waits && !answered);
    }
}

// A client has overwritten a flushed value, and the replicas lose power.
struct Overwritten : Disk {
  Overwritten() {
    flushed();
    newer = model.begin(Kind::write, 5, 1, false, client);
  }
  void lose() {
    done(newer);
    model.members_lost_power();
  }
  void client_reads(OpId value) { returns(model.begin(Kind::read, 5, 1, false, client), value); }

  OpId older = written(), newer = 0;
  ClientId client = model.open_client();
};

TEST(DeviceModel, AWriteVanishesOnlyForAClientThatSawAnErrorOrAReset) {
  Overwritten unaware, reset, twice;
  for (Overwritten* d : {&unaware, &reset, &twice}) d->lose();
  reset.model.close_client(reset.client);
  reset.client = reset.model.open_client();
  twice.model.members_lost_power();
  for (Overwritten* d : {&unaware, &reset, &twice}) d->client_reads(d->older);
  EXPECT_TRUE(unaware.lost_durable());
  EXPECT_TRUE(reset.ok());
  EXPECT_TRUE(twice.lost_durable());
}

TEST(DeviceModel, AFlushAfterALossCoversItsClientsWritesForEverybody) {
  for (const bool own_flush : {false, true}) {
    Overwritten d;
    d.lose();
    d.done(d.model.begin(Kind::flush, 0, 0, false, own_flush ? d.client : d.model.open_client()));
    d.model.close_client(d.client);
    d.model.power_lost();
    d.reads(d.older);
    EXPECT_EQ(d.lost_durable(), own_flush);
  }
}

TEST(DeviceModel, AWriteInFlightAtALossCountsFromItsReply) {
  Overwritten d;
  d.model.members_lost_power();
  d.client_reads(d.older);
  d.done(d.newer);
  EXPECT_TRUE(d.ok());
  d.client_reads(d.older);
  EXPECT_FALSE(d.ok());
}

TEST(DeviceModel, RejectsAStaleRead) {
  Disk d;
  const OpId a = d.written();
  d.written();
  d.reads(a);
  EXPECT_FALSE(d.ok());
}

TEST(DeviceModel, NamesTheWriteThatWasLostAndTheFlushThatCoveredIt) {
  Disk d;
  d.written();
  const OpId lost = d.written();
  const OpId flush = d.flush();
  const OpId later = d.written();  // begun after the flush, so that nothing covers it
  d.done(flush);
  d.model.power_lost();
  d.reads(0);
  ASSERT_TRUE(d.lost_durable());
  EXPECT_EQ(d.model.violation()->what.find("write " + std::to_string(later)), std::string::npos);
  EXPECT_NE(d.model.violation()->what.find("acknowledged last before it was write " + std::to_string(lost) + " ("),
            std::string::npos)
      << d.model.violation()->what;
  EXPECT_NE(d.model.violation()->what.find("covered by flush " + std::to_string(flush) + " ("), std::string::npos)
      << d.model.violation()->what;
}

TEST(DeviceModel, AFlushAfterTheLossOfPowerCoversNothingFromBeforeIt) {
  Disk d;
  const OpId durable = d.written(true);
  d.written();
  d.model.power_lost();
  d.flushed();
  d.model.power_lost();
  d.reads(0);
  ASSERT_FALSE(d.ok());
  EXPECT_NE(d.model.violation()->what.find("before it was write " + std::to_string(durable) + " ("), std::string::npos)
      << d.model.violation()->what;
}

TEST(DeviceModel, SaysThatNobodyFlushedTheWriteOrThatItWasDurableByItself) {
  Disk a;
  a.written();
  a.reads(0);
  ASSERT_FALSE(a.ok());
  EXPECT_NE(a.model.violation()->what.find("flushed by nobody"), std::string::npos) << a.model.violation()->what;
  Disk b;
  b.written(true);
  b.model.power_lost();
  b.reads(0);
  ASSERT_TRUE(b.lost_durable());
  EXPECT_NE(b.model.violation()->what.find("with FUA"), std::string::npos) << b.model.violation()->what;
}

TEST(DeviceModel, RejectsALostWrite) {
  Disk d;
  d.written();
  d.reads(0);
  EXPECT_FALSE(d.ok());
}

TEST(DeviceModel, RejectsAValueFromNowhere) {
  Disk d;
  std::vector<std::byte> junk(512, std::byte{0x5a});
  d.model.end(d.read(), junk);
  EXPECT_FALSE(d.ok());
}

TEST(DeviceModel, RejectsAMixedSector) {
  Disk d;
  const OpId a = d.written();
  const OpId b = d.written();
  std::vector<std::byte> first(512);
  std::vector<std::byte> second(512);
  d.model.fill(a, first);
  d.model.fill(b, second);
  std::copy(first.begin() + 256, first.end(), second.begin() + 256);
  d.model.end(d.read(), second);
  EXPECT_FALSE(d.ok());
}

TEST(DeviceModel, RejectsDataOfAnotherSector) {
  Disk d;
  const OpId elsewhere = d.model.begin(Kind::write, 6, 1, false);
  std::vector<std::byte> data(512);
  d.model.fill(elsewhere, data);
  d.model.end(elsewhere);
  d.model.end(d.read(), data);
  EXPECT_FALSE(d.ok());
}

TEST(DeviceModel, RejectsAReadBeforeItsWrite) {
  Disk d;
  const OpId r = d.read();
  std::vector<std::byte> data(512);
  DeviceModel other(1, 100);
  other.begin(Kind::read, 5, 1, false);
  other.fill(other.begin(Kind::write, 5, 1, false), data);  // what operation 2 is going to write
  d.model.end(r, data);
  EXPECT_FALSE(d.ok());
}

TEST(DeviceModel, ConcurrentWritesMayEndInEitherOrder) {
  for (const bool first : {true, false}) {
    Disk d;
    const OpId a = d.write();
    const OpId b = d.write();
    d.done(a);
    d.done(b);
    d.reads(first ? a : b);
    d.reads(first ? a : b);
    EXPECT_TRUE(d.ok());
    d.reads(first ? b : a);
    EXPECT_FALSE(d.ok()) << "once the order was seen it stays";
  }
}

TEST(DeviceModel, AReadThatOverlapsAWriteMaySeeEitherButNotGoBack) {
  Disk d;
  const OpId a = d.written();
  const OpId b = d.write();
  d.reads(a);
  d.reads(b);
  EXPECT_TRUE(d.ok());
  d.reads(a);
  EXPECT_FALSE(d.ok());
}

TEST(DeviceModel, TwoReadsMayNotSeeTwoWritesInOppositeOrders) {
  Disk d;
  const OpId a = d.write();
  const OpId b = d.write();
  d.reads(a);
  d.reads(b);
  d.done(a);
  d.done(b);
  EXPECT_TRUE(d.ok());
  d.reads(a);
  EXPECT_FALSE(d.ok());
}

TEST(DeviceModel, AWriteThatNobodySawInItsTimeIsLost) {
  Disk d;
  const OpId a = d.written();
  const OpId r = d.read();
  const OpId b = d.write();
  d.done(b);
  d.returns(r, a);
  EXPECT_TRUE(d.ok()) << "the read began before the write";
  d.reads(a);
  EXPECT_FALSE(d.ok());
}

TEST(DeviceModel, AnUnansweredWriteMayHappenLateButOnlyOnce) {
  Disk d;
  const OpId a = d.written();
  const OpId late = d.write();
  d.model.unknown(late);
  d.reads(a);
  d.reads(a);
  d.reads(late);
  EXPECT_TRUE(d.ok());
  const OpId b = d.written();
  d.reads(b);
  EXPECT_TRUE(d.ok());
  d.reads(late);
  EXPECT_FALSE(d.ok()) << "resurrected";
}

TEST(DeviceModel, AFencedWriteStaysAway) {
  Disk d;
  const OpId a = d.written();
  const OpId late = d.write();
  d.model.unknown(late);
  d.model.fence(late);
  const OpId b = d.written();
  d.reads(b);
  EXPECT_TRUE(d.ok());
  d.reads(late);
  EXPECT_FALSE(d.ok());
  (void)a;
}

TEST(DeviceModel, AWriteFencedAfterItHappenedStays) {
  Disk d;
  const OpId late = d.write();
  d.model.unknown(late);
  d.model.fence(late);
  d.reads(late);
  EXPECT_TRUE(d.ok());
  d.reads(0);
  EXPECT_FALSE(d.ok());
}

TEST(DeviceModel, PowerLossMayTakeUnflushedWrites) {
  for (int survivor = 0; survivor < 3; ++survivor) {
    Disk d;
    const OpId a = d.written();
    d.flushed();
    const OpId b = d.written();
    const OpId c = d.written();
    d.model.power_lost();
    const OpId values[] = {a, b, c};
    d.reads(values[survivor]);
    EXPECT_TRUE(d.ok());
    d.reads(values[survivor]);
    EXPECT_TRUE(d.ok());
    d.reads(values[(survivor + 1) % 3]);
    EXPECT_FALSE(d.ok()) << "once read it stays";
  }
}

TEST(DeviceModel, PowerLossTakesNoFlushedWrite) {
  Disk d;
  d.written();
  const OpId b = d.written();
  d.flushed();
  d.model.power_lost();
  d.reads(0);
  EXPECT_TRUE(d.lost_durable());
  Disk e;
  const OpId old = e.written();
  e.written();
  e.flushed();
  e.model.power_lost();
  e.reads(old);
  EXPECT_TRUE(e.lost_durable());
  (void)b;
}

// The first read of zeros is given to write 3, and belongs to write 2.
TEST(SectorHistory, AWrongGuessAboutZerosDoesNotDecideWhatSurvivedAPowerLoss) {
  constexpr auto ok = SectorHistory::Verdict::ok;
  SectorHistory sector;
  sector.begin_write(1, false, 1);
  EXPECT_EQ(sector.end_write(1, 2, false), ok);
  sector.lose_power(3, 0, false);
  sector.begin_write(2, true, 5);
  EXPECT_EQ(sector.end_write(2, 6, false), ok);
  sector.begin_write(3, true, 7);
  EXPECT_EQ(sector.read(0, 8, 9), ok);
  sector.begin_write(4, false, 10);
  EXPECT_EQ(sector.end_write(4, 11, false), ok);
  EXPECT_EQ(sector.end_write(3, 12, false), ok);
  EXPECT_EQ(sector.read(0, 13, 14), ok);
  EXPECT_EQ(sector.read(1, 4, 15), ok);
  EXPECT_NE(sector.read(1, 16, 17), ok);
}

TEST(DeviceModel, PowerLossTakesNoFuaWrite) {
  Disk d;
  const OpId a = d.written();
  d.written(true);
  d.model.power_lost();
  d.reads(a);
  EXPECT_TRUE(d.lost_durable());
}

TEST(DeviceModel, AFlushCoversWhatHadReturnedBeforeItBegan) {
  Disk d;
  const OpId f = d.flush();
  const OpId a = d.written();
  d.done(f);
  d.model.power_lost();
  d.reads(0);
  EXPECT_TRUE(d.ok()) << "the write came after the flush began";
  (void)a;
}

TEST(DeviceModel, AWriteInFlightAtPowerLossHappensThenOrNever) {
  Disk d;
  const OpId a = d.written(true);
  const OpId b = d.write();
  d.model.power_lost();
  d.reads(a);
  EXPECT_TRUE(d.ok());
  d.reads(b);
  EXPECT_FALSE(d.ok());
}

TEST(DeviceModel, AWriteInFlightWhenSomeLosePowerMayStillHappen) {
  Disk d;
  const OpId a = d.written(true);
  const OpId b = d.write();
  d.model.members_lost_power();
  d.reads(a);
  const OpId c = d.written();
  d.reads(c);
  d.reads(b);
  EXPECT_TRUE(d.ok());
  d.reads(c);
  EXPECT_FALSE(d.ok()) << "only once";
}

TEST(DeviceModel, AWriteAnsweredAfterSomeLostPowerHappenedBeforeItsAnswer) {
  Disk d;
  const OpId a = d.written(true);
  const OpId b = d.write();
  d.model.members_lost_power();
  d.done(b);
  const OpId c = d.written();
  d.reads(c);
  EXPECT_TRUE(d.ok());
  d.reads(b);
  EXPECT_FALSE(d.ok());
  (void)a;
}

TEST(DeviceModel, WhatWasFlushedSurvivesThatSomeLosePower) {
  Disk d;
  const OpId a = d.written();
  d.written();
  d.flushed();
  d.model.members_lost_power();
  d.reads(a);
  EXPECT_TRUE(d.lost_durable());
}

// Others still held it in memory, and lose it now.
TEST(DeviceModel, WhatWasReadAfterSomeLostPowerMayGoWithTheNextLoss) {
  for (const bool flushed : {false, true}) {
    Disk d;
    const OpId a = d.written();
    d.model.members_lost_power();
    d.reads(a);
    if (flushed) d.flushed();
    d.model.power_lost();
    d.reads(0);
    EXPECT_EQ(d.ok(), !flushed);
  }
}

TEST(DeviceModel, UnflushedWritesSurviveAnythingLess) {
  Disk d;
  const OpId a = d.written();
  const OpId b = d.written();
  d.reads(a);
  EXPECT_FALSE(d.ok());
  EXPECT_FALSE(d.lost_durable());
  (void)b;
}

TEST(DeviceModel, ZerosNeedAWriterOfZeros) {
  Disk d;
  const OpId a = d.written();
  const OpId z1 = d.zeros();
  const OpId z2 = d.zeros();
  d.reads(a);
  d.done(z1);
  d.reads(0);
  const OpId b = d.write();
  d.reads(b);
  d.reads(0);  // z2 took effect after b
  d.done(z2);
  d.done(b);
  EXPECT_TRUE(d.ok());
  d.reads(b);
  EXPECT_FALSE(d.ok());
}

TEST(DeviceModel, AWrongGuessAboutZerosIsTakenBack) {
  // z1, read of zeros, w seen, then zeros again: the first read must count for z1, although z2 had begun.
  Disk d;
  d.written();
  d.done(d.zeros());
  const OpId z2 = d.zeros();
  const OpId w = d.write();
  d.reads(0);
  d.reads(w);
  d.done(w);
  d.reads(0);
  d.done(z2);
  EXPECT_TRUE(d.ok());
  d.reads(w);
  EXPECT_FALSE(d.ok());
}

// A correct device, driven at random with overlapping operations and losses of power, is never accused; and every wrong
// answer that is certainly wrong is noticed.
TEST(DeviceModel, NeverAccusesACorrectDevice) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    Random random(seed);
    Disk d;
    struct Open {
      OpId op;
      Kind kind;
      bool applied;
      OpId seen;
      bool fua;
    };
    std::vector<Open> open;
    OpId value = 0;
    OpId durable = 0;
    for (int i = 0; i < 400 && d.ok(); ++i) {
      const auto roll = random.below(100);
      if (roll < 40 && open.size() < 6) {
        const auto pick = random.below(10);
        const Kind kind = pick < 4 ? Kind::read : pick < 7 ? Kind::write : pick < 9 ? Kind::zeros : Kind::flush;
        const bool fua = kind == Kind::write && random.below(5) == 0;
        open.push_back(
            {d.model.begin(kind, kind == Kind::flush ? 0 : 5, kind == Kind::flush ? 0 : 1, fua), kind, false, 0, fua});
      } else if (roll < 97 && !open.empty()) {
        const std::size_t which = random.below(open.size());
        Open& o = open[which];
        if (!o.applied && random.below(12) == 0) {  // never answered, and never happens
          if (o.kind != Kind::flush && o.kind != Kind::read)
            d.model.unknown(o.op);
          else
            continue;
          open.erase(open.begin() + static_cast<std::ptrdiff_t>(which));
        } else if (!o.applied) {
          o.applied = true;
          if (o.kind == Kind::write) value = o.op;
          if (o.kind == Kind::zeros) value = 0;
          if (o.kind == Kind::flush || o.fua) durable = value;
          o.seen = value;
        } else {
          if (o.kind == Kind::read)
            d.returns(o.op, o.seen);
          else
            d.done(o.op);
          open.erase(open.begin() + static_cast<std::ptrdiff_t>(which));
        }
      } else if (roll == 99) {
        d.model.power_lost();
        if (random.below(2) == 0) value = durable;
        durable = value;
        open.clear();
      }
    }
    EXPECT_TRUE(d.ok()) << "seed " << seed << ": " << d.model.violation()->what;
    EXPECT_EQ(d.model.inconclusive(), 0u);
  }
}

TEST(DeviceModel, ASnapshotThatWasReadDoesNotGainAnOpenWriteAtAPowerLoss) {
  for (const bool gains : {false, true}) {
    Disk origin;
    const OpId flushed = origin.written(true), open = origin.write();
    Disk snapshot{*origin.model.begin_cut()};
    snapshot.model.end_cut(origin.model, 2);
    snapshot.reads(flushed);
    snapshot.model.power_lost();
    snapshot.reads(gains ? open : flushed);
    EXPECT_EQ(snapshot.ok(), !gains);
  }
}

}  // namespace device_model_test
}  // namespace sd::sim
