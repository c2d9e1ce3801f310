/// The queries with which `redlock init` and `redlock doctor` examine the server and the table.
///
/// A trigger, a rule, a default or a constraint runs with the permissions of whoever writes to the table. Clients do
/// not look for such code: a routine grant or migration would then stop every lock.
struct PostgreSQLInspection {
    /// The schema-qualified table name.
    let table: String

    private var oid: String { "'\(table)'::regclass" }

    /// A query that returns a row if commits need a synchronous standby, and none is connected. An ordinary user sees no
    /// `sync_state`.
    static let lacksStandby = """
        SELECT 1 WHERE current_setting('synchronous_standby_names') <> '' AND current_setting('synchronous_commit') NOT IN ('local', 'off')
        AND NOT pg_is_in_recovery() AND NOT EXISTS (SELECT FROM pg_stat_replication WHERE coalesce(sync_state, '') <> 'async')
        """

    /// A query for the table's owner, if that role is a stranger. A role is trusted if it can become this user or the
    /// owner of the database, or if this user has been granted that role. A superuser has all roles without a grant.
    var stranger: String {
        """
        SELECT relowner::regrole FROM pg_class JOIN pg_database ON datname = current_database() WHERE pg_class.oid = \(oid)
        AND NOT (pg_has_role(relowner, current_user, 'MEMBER') OR pg_has_role(relowner, datdba, 'MEMBER')
        OR pg_has_role(relowner, 'USAGE') AND current_setting('is_superuser') = 'off')
        """
    }

    /// A query for the statements that remove all code from the table. A user-defined type (OID 16384 and above) counts
    /// as code, because it may have check constraints.
    var code: String {
        """
        SELECT format('DROP TRIGGER %I ON \(table);', tgname) FROM pg_trigger WHERE tgrelid = \(oid) AND NOT tgisinternal
        UNION ALL SELECT format('DROP RULE %I ON \(table);', rulename) FROM pg_rewrite WHERE ev_class = \(oid)
        UNION ALL SELECT 'ALTER TABLE \(table) DISABLE ROW LEVEL SECURITY;' WHERE row_security_active(\(oid))
        UNION ALL SELECT format('ALTER TABLE %s DROP CONSTRAINT %I;', conrelid::regclass, conname) FROM pg_constraint
        WHERE \(oid) IN (conrelid, confrelid) AND contype IN ('c', 'f')
        UNION ALL SELECT format('DROP INDEX %s;', indexrelid::regclass) FROM pg_index
        WHERE indrelid = \(oid) AND (indexprs IS NOT NULL OR indpred IS NOT NULL)
        UNION ALL SELECT format('ALTER TABLE \(table) DROP COLUMN %I;', attname) FROM pg_attribute
        WHERE attrelid = \(oid) AND attnum > 5 AND NOT attisdropped AND (atthasdef OR atttypid >= 16384)
        """
    }

    /// A query for the statements that revoke the permission to add code, from all roles that cannot become this user
    /// or the table's owner anyway. The grantee 0 stands for `PUBLIC`.
    var grants: String {
        """
        SELECT DISTINCT format('REVOKE TRIGGER, REFERENCES ON \(table) FROM %s CASCADE;', coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'))
        FROM pg_class, aclexplode(relacl) WHERE oid = \(oid) AND privilege_type IN ('TRIGGER', 'REFERENCES')
        AND NOT (pg_has_role(grantee, current_user, 'MEMBER') OR pg_has_role(grantee, relowner, 'MEMBER'))
        """
    }
}
