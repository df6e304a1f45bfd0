import java.sql.SQLException;
import javax.sql.DataSource;

class Refunds {
    static boolean refund(DataSource source, String order, String customer, String amount) throws SQLException {
        try (var db = source.getConnection()) {
            db.setAutoCommit(false);
            try (var insert = db.prepareStatement("INSERT INTO refunds (id) VALUES (?) ON CONFLICT DO NOTHING");
                 var cancel = db.prepareStatement("SELECT mailproof.cancel_email(?)");
                 var request = db.prepareStatement("""
                     SELECT mailproof.request_email(json_build_object(
                       'key', ?, 'to', ?, 'template', 'refund', 'data', json_build_object('amount', ?)))""")) {
                insert.setString(1, order);
                insert.execute();
                cancel.setString(1, "reminder-" + order);
                cancel.execute();
                request.setString(1, "refund-" + order);
                request.setString(2, customer);
                request.setString(3, amount);
                request.execute();
                db.commit();
                return true;
            } catch (SQLException error) {
                db.rollback();
                if ("MP409".equals(error.getSQLState())) return false;
                throw error;
            }
        }
    }
}
