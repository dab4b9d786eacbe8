-- The migration table of a database that coopnode 0.1 created.
PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE IF NOT EXISTS "_sqlite_migrations" (
   "id" INTEGER PRIMARY KEY,
   "migration_set" TEXT,
   "name" TEXT,
   "applied_at" TEXT
);
INSERT INTO _sqlite_migrations VALUES(1,'coopnode','m001_first_tables','2026-12-26 04:12:59.667107+00:00');
INSERT INTO _sqlite_migrations VALUES(2,'coopnode','m002_partial_states','2026-12-26 04:12:59.667648+00:00');
INSERT INTO _sqlite_migrations VALUES(3,'coopnode','m003_age_of_cursors','2026-12-26 04:12:59.668071+00:00');
INSERT INTO _sqlite_migrations VALUES(4,'coopnode','m004_archive_of_polls','2026-12-26 04:12:59.668391+00:00');
INSERT INTO _sqlite_migrations VALUES(5,'coopnode','m005_terms','2026-12-26 04:12:59.668623+00:00');
INSERT INTO _sqlite_migrations VALUES(6,'coopnode','m006_state','2026-12-26 04:12:59.668867+00:00');
INSERT INTO _sqlite_migrations VALUES(7,'coopnode','m007_sessions','2026-12-26 04:12:59.669156+00:00');
INSERT INTO _sqlite_migrations VALUES(8,'coopnode','m008_feeds','2026-12-26 04:12:59.669652+00:00');
INSERT INTO _sqlite_migrations VALUES(9,'coopnode','m009_ids_elsewhere','2026-12-26 04:12:59.670143+00:00');
INSERT INTO _sqlite_migrations VALUES(10,'coopnode','m010_shopping','2026-12-26 04:12:59.670449+00:00');
INSERT INTO _sqlite_migrations VALUES(11,'coopnode','m011_reorders','2026-12-26 04:12:59.670688+00:00');
INSERT INTO _sqlite_migrations VALUES(12,'coopnode','m012_sales','2026-12-26 04:12:59.671363+00:00');
INSERT INTO _sqlite_migrations VALUES(13,'coopnode','m013_letters','2026-12-26 04:12:59.672377+00:00');
INSERT INTO _sqlite_migrations VALUES(14,'coopnode','m014_trade','2026-12-26 04:12:59.673105+00:00');
INSERT INTO _sqlite_migrations VALUES(15,'coopnode','m015_desk','2026-12-26 04:12:59.676967+00:00');
INSERT INTO _sqlite_migrations VALUES(16,'coopnode','m016_turnover','2026-12-26 04:12:59.677669+00:00');
INSERT INTO _sqlite_migrations VALUES(17,'coopnode','m017_storefronts','2026-12-26 04:12:59.678123+00:00');
INSERT INTO _sqlite_migrations VALUES(18,'coopnode','m018_bills','2026-12-26 04:12:59.678776+00:00');
INSERT INTO _sqlite_migrations VALUES(19,'coopnode','m019_rooms','2026-12-26 04:12:59.679684+00:00');
INSERT INTO _sqlite_migrations VALUES(20,'coopnode','m020_purse','2026-12-26 04:12:59.680807+00:00');
INSERT INTO _sqlite_migrations VALUES(21,'coopnode','m021_readers','2026-12-26 04:12:59.681580+00:00');
INSERT INTO _sqlite_migrations VALUES(22,'coopnode','m022_room_dates','2026-12-26 04:12:59.681982+00:00');
INSERT INTO _sqlite_migrations VALUES(23,'coopnode','m023_pools','2026-12-26 04:12:59.686665+00:00');
INSERT INTO _sqlite_migrations VALUES(24,'coopnode','m024_askers','2026-12-26 04:12:59.687045+00:00');
COMMIT;
